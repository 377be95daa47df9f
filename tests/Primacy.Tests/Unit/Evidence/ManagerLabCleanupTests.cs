using Primacy.Peers;
using Xunit;

namespace Primacy.Tests.Evidence;

/// <summary>Child processes end with their test, also if the test is killed.</summary>
public sealed class ManagerLabCleanupTests
{
    [Fact]
    public async Task Dispose_DetachedProcessIgnoresSignals_IsKilled()
    {
        string directory;
        int grandchild;
        await using (var environment = PeerEnvironment.Create())
        {
            directory = environment.Directory;
            // Like a postmaster that Patroni has started: in its own session, and ignoring termination signals.
            environment.WriteProgram(
                "stubborn",
                "#!/bin/sh\ntrap '' QUIT TERM INT HUP\necho $$ > pid\nwhile :; do sleep 1; done\n"
            );
            environment.Start("launcher", "/bin/sh", "-c", "setsid ./stubborn & wait");
            await Eventually.Holds(
                () => File.Exists(environment["pid"]) && File.ReadAllText(environment["pid"]).EndsWith('\n'),
                "the program is running"
            );
            grandchild = int.Parse(
                await File.ReadAllTextAsync(environment["pid"], TestContext.Current.CancellationToken)
            );
            Assert.True(Directory.Exists($"/proc/{grandchild}"));
        }
        await Eventually.Holds(() => !Directory.Exists($"/proc/{grandchild}"), "the program has ended");
        Assert.False(Directory.Exists(directory));
    }
}
