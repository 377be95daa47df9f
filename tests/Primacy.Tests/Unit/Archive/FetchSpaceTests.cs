using Primacy.Archive;
using Xunit;

namespace Primacy.Tests.Archive;

/// <summary>The space that <c>--restore-command</c> leaves on its disk.</summary>
public sealed class FetchSpaceTests
{
    [Fact]
    public async Task Fetch_OnASmallDisk_LeavesHalfOfItsFreeSpace()
    {
        const int FileBytes = 100;
        using var disk = new TemporaryDirectory();
        var command = new RestoreCommand($"[ %f != 7FFFFFFF.history ] && head -c {FileBytes} /dev/zero > %p", disk.Path)
        {
            MeasureFree = path => (10 - Directory.GetFiles(path).Length) * FileBytes,
        };

        var fault = await Assert.ThrowsAsync<RecoveryException>(async () =>
        {
            for (var i = 0; i < 10; i++)
                await command.TryFetchAsync(disk[$"{i}"], FileBytes, TestContext.Current.CancellationToken);
        });

        Assert.Contains("TMPDIR", fault.Message, StringComparison.Ordinal);
        Assert.Equal(5, Directory.GetFiles(disk.Path).Length);
    }
}
