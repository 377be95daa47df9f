using System.Globalization;
using Primacy.DataDirectory;
using Primacy.Monitoring;
using Primacy.Topology;

namespace Primacy.Cli;

/// <summary>
/// <c>primacy guard --retry</c> stays after a refusal. It tries again while the reason can pass, and shows the
/// reason to the service until the server is started or changed.
/// </summary>
/// <param name="decide">Makes an attempt, which changes nothing. Its argument is true for the first one.</param>
/// <param name="act">Prints a decision or runs its rejoin, and returns the exit code.</param>
internal sealed class GuardRetry(
    CommandCall call,
    LocalServer local,
    Func<bool, Task<GuardDecision>> decide,
    Func<GuardDecision, Task<int>> act
)
{
    static readonly TimeSpan PauseMin = TimeSpan.FromSeconds(1);
    static readonly TimeSpan PauseMax = TimeSpan.FromSeconds(15);

    /// <summary>The refusal that has led to this process counts, too.</summary>
    bool _hasSeenPrimary = File.Exists(StoredRefusal.PathIn(local.DataDirectory));

    public async Task<int> RunAsync(ClusterOptions cluster)
    {
        var port = int.Parse(await local.ReadSettingAsync("port", call.Cancellation), CultureInfo.InvariantCulture);
        await using var sessions = new RefusalSessions(cluster, port);
        var (files, pause, code) = (ReadFiles(), PauseMin, ExitCodes.Superseded);
        var decision = await DecideAsync(isFirst: true);
        GuardReason? shown = null;
        while (files == ReadFiles())
        {
            if (decision.Refusal is null)
            {
                await sessions.CloseAsync();
                if ((code = await act(decision)) is not ExitCodes.Failed)
                    return code;
                (decision, files) = (new(Refusal: GuardReason.RejoinFailed), ReadFiles());
            }
            else if (decision.Refusal != shown)
            {
                code = await act(decision);
            }
            var reason = decision.Refusal!.Value;
            if (reason != shown)
                call.Report(reason.CanPass ? "the guard keeps trying" : "the guard does not try again");
            shown = reason;
            await sessions.ShowAsync(reason, call.Cancellation);
            await Task.Delay(pause, call.Time, call.Cancellation);
            pause = pause * 2 < PauseMax ? pause * 2 : PauseMax;
            if (reason.CanPass && files == ReadFiles())
                decision = await DecideAsync(isFirst: false);
        }
        return call.Fail("the server was started or changed by another program, so the guard ends", code);
    }

    /// <summary>
    /// A new primary also looks fenced while its databases are closed for maintenance. This process runs unattended, so
    /// once it has seen another primary, it lets the server start only as a standby.
    /// </summary>
    async Task<GuardDecision> DecideAsync(bool isFirst)
    {
        var decision = await decide(isFirst);
        _hasSeenPrimary |= decision.Refusal is not (null or GuardReason.Alone);
        return _hasSeenPrimary && decision is { Refusal: null, Successor: null }
            ? decision with
            {
                Message = "no other primary responds now. If this server is the one to keep, start it again",
                Refusal = GuardReason.OtherPrimaryGone,
                Note = null,
            }
            : decision;
    }

    /// <summary>Every start, rewind and clone writes the control file, and a rejoin begins with its marker.</summary>
    (DateTime, bool, bool, bool) ReadFiles() =>
        (
            File.GetLastWriteTimeUtc(Path.Combine(local.DataDirectory, DataFiles.Control)),
            local.IsRunning,
            StartGuard.IsSet(local.DataDirectory),
            StandbyConfiguration.IsStandby(local.DataDirectory)
        );
}
