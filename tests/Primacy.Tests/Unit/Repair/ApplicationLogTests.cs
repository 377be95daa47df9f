using Primacy.Peers.Kubernetes;
using Xunit;

namespace Primacy.Tests.Repair;

/// <summary>The judge of the reads on the real Kubernetes node.</summary>
public sealed class ApplicationLogTests
{
    /// <summary>Rows are committed in the seconds 1, 2 and 30. The second one is abandoned.</summary>
    [Theory]
    [InlineData(3, 2, 0)]
    [InlineData(6, 2, 1)]
    [InlineData(35, 1, 0)]
    [InlineData(45, 1, 1)]
    [InlineData(45, 30, 0)]
    public void Read_AfterTheMove_IsStaleWithAnAbandonedRowOrWithoutAnOldOne(int at, int newest, int stale)
    {
        const long Second = TimeSpan.TicksPerSecond;
        using var files = new TemporaryDirectory();
        var log = new ApplicationLog(files.Path);
        File.WriteAllText(files["long-lived"], $"{Second} 2\n{30 * Second}");
        File.WriteAllText(files["reconnecting"], $"{2 * Second} 0\n");
        Assert.Equal(2, log.Commits().Length);
        File.AppendAllText(files["long-lived"], " 2\n");
        File.WriteAllText(files["reader"], $"{at * Second} {newest * Second}\n");

        Assert.Equal(stale, log.CountStaleReads(ApplicationLog.TimeOf(5 * Second), new HashSet<long> { 2 * Second }));
    }
}
