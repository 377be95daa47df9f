using Primacy.Configuration;
using Primacy.Tests.Configuration;
using Primacy.Tests.Tidy;
using Xunit;

namespace Primacy.Tests.Deployment;

public sealed class SystemdUnitTests
{
    [Fact]
    public void Service_WhoseSystemdSetsNoStateDirectory_UsesThatOfTheSystem()
    {
        var variables =
            from line in File.ReadLines($"{Repository.Root}/deploy/systemd/primacy.service")
            let parts = line.Split('=')
            where parts is ["Environment", _, _]
            select (parts[1], parts[2]);

        var environment = TestEnvironment.With([.. variables]) with { IsRoot = false };

        Assert.Equal("/var/lib/primacy", DefaultStateDirectory.Of(environment));
    }
}
