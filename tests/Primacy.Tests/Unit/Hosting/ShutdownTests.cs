using Microsoft.Extensions.DependencyInjection;
using Primacy.Repair;
using Xunit;

namespace Primacy.Tests.Hosting;

public sealed class ShutdownTests
{
    /// <summary>Nothing awaits the check of the available fences that a page has started.</summary>
    [Fact]
    public async Task Lookup_AfterTheServiceHasEnded_StillFindsItsCluster()
    {
        using var directory = new TemporaryDirectory();
        await File.WriteAllTextAsync(
            directory["primacy.yaml"],
            """
            listen: 127.0.0.1:0
            state: state
            clusters:
              - name: orders
                host: 127.0.0.1
                port: 1
            """,
            TestContext.Current.CancellationToken
        );
        ServerLookup lookup;

        await using (var service = await TestService.StartAsync(directory["primacy.yaml"]))
            lookup = service.Services.GetRequiredService<ServerLookup>();

        Assert.Equal("orders", lookup.FindCluster("orders")?.Name);
    }
}
