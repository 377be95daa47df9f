using CliWrap;
using CliWrap.Buffered;
using Primacy.Lab;
using Primacy.Lab.Registry;
using Primacy.Lab.Servers;
using Xunit;

namespace Primacy.Tests.Lab;

/// <summary>
/// Labs that the real executable starts: they outlive the command, and are removed if it is killed during the start.
/// </summary>
public sealed class LabProcessTests
{
    const int AttemptsMax = 10;

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Up_LabOutlivesCommandUntilDown()
    {
        var name = LabFixture.UniqueName();

        await Primacy("up", "--instances", "2", "--name", name).ExecuteBufferedAsync(Cancellation);
        await using var lab = await LabCluster.AttachAsync(name, null, TimeProvider.System, Cancellation);
        var status = await lab.StatusAsync(Cancellation);
        await Primacy("down", "--name", name).ExecuteBufferedAsync(Cancellation);

        Assert.True(status.IsProxyRunning);
        Assert.True(status.Instances[1].IsStreaming);
        Assert.False(Directory.Exists(lab.Directory));
    }

    [Fact]
    public async Task Up_KilledDuringStart_IsRemovedByNextCommand()
    {
        var (name, path) = await KillDuringStartAsync();

        await Assert.ThrowsAsync<LabException>(() =>
            LabCluster.AttachAsync(name, null, TimeProvider.System, Cancellation)
        );

        Assert.False(Directory.Exists(path));
        Assert.Empty(ProcessTable.PostgresProcessesIn(Path.Combine(path, "node-1")));
    }

    /// <summary>On a busy machine, the command may complete before it is killed. Then another lab is started.</summary>
    static async Task<(string Name, string Path)> KillDuringStartAsync()
    {
        for (var attempt = 1; attempt <= AttemptsMax; attempt++)
        {
            var name = LabFixture.UniqueName();
            using var kill = new CancellationTokenSource();
            var up = Primacy("up", "--name", name).ExecuteBufferedAsync(kill.Token);
            var path = "";
            await LabPolling.UntilAsync(() =>
            {
                if (Directory.Exists(Base))
                    path = Directory.EnumerateDirectories(Base, $"{name}-*").FirstOrDefault(path);
                return Task.FromResult(File.Exists(Path.Combine(path, "node-1", "PG_VERSION")));
            });
            await kill.CancelAsync();
            await Task.WhenAny(up);
            if (new LabDirectory(path).ReadManifest() is not { IsKept: true })
            {
                await Assert.ThrowsAnyAsync<OperationCanceledException>(() => up);
                return (name, path);
            }
            await Primacy("down", "--name", name).ExecuteBufferedAsync(Cancellation);
        }
        throw new InvalidOperationException(
            $"Each of {AttemptsMax} labs was running before its command could be killed."
        );
    }

    static string Base => $"/tmp/primacy-lab-{LibC.EffectiveUserId()}";

    static Command Primacy(params string[] arguments) =>
        new Command(TestedProgram.Path).WithArguments(["lab", .. arguments]);
}
