using Primacy.Peers;
using Xunit;

namespace Primacy.Tests.Benchmarks;

public sealed class WatchedProcessTests
{
    [Theory]
    [InlineData("exit 0", 0)]
    [InlineData("exit 3", 3)]
    [InlineData("kill -KILL $$", 137)]
    public async Task Service_EndsByItself_IsReportedWithExitCodeAndLog(string end, int exitCode)
    {
        using var errors = new StringWriter();

        using (var service = new WatchedProcess("shop", new("sh", ["-c", $"echo no disk >&2; {end}"]), errors: errors))
            await service.Process.WaitForExitAsync(TestContext.Current.CancellationToken);

        Assert.Equal(
            $"shop has ended unexpectedly with exit code {exitCode}. The end of its log:\nno disk\n",
            errors.ToString()
        );
    }

    [Fact]
    public void Service_Disposed_EndsWithoutAReport()
    {
        using var errors = new StringWriter();
        int id;

        using (var service = new WatchedProcess("shop", new("sleep", "600"), errors: errors))
            id = service.Process.Id;

        Assert.False(Directory.Exists($"/proc/{id}"));
        Assert.Empty(errors.ToString());
    }
}
