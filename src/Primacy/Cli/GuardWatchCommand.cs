using System.CommandLine;
using System.CommandLine.Parsing;
using Primacy.Analysis;
using Primacy.DataDirectory;
using Primacy.Evidence;
using Primacy.Guarding;
using Primacy.Monitoring;
using Primacy.Notifications.Http;
using Primacy.Topology;

namespace Primacy.Cli;

/// <summary>The options of <c>primacy guard</c> for a server that runs: --watch and --release.</summary>
internal static class GuardWatchCommand
{
    /// <summary>Long enough for a guard that systemd has just started again.</summary>
    static readonly TimeSpan ReleaseTimeout = TimeSpan.FromSeconds(15);

    public static readonly Option<bool> Watch = new("--watch")
    {
        Description =
            "Keep running beside the server, and make its commits wait while it is a primary that is cut off.",
    };

    public static readonly Option<string?> Patroni = new("--patroni")
    {
        Description = "With --watch, the REST API of this member's Patroni. Its renewed leader lock ends the wait.",
        HelpName = "URL",
        Validators = { ValidateUrl },
    };

    public static readonly Option<bool> Release = new("--release")
    {
        Description = "Let the commits go on that a running guard makes wait. Only if no other member was promoted.",
    };

    /// <param name="isCheck">True to only try what the guard needs.</param>
    public static async Task<int> WatchAsync(CommandCall call, ClusterOptions cluster, string directory, bool isCheck)
    {
        var patroni = call.GetValue(Patroni) is { } url
            ? new PatroniOptions
            {
                Urls = [new($"{url.TrimEnd('/')}/")],
                Tls = ServiceConnection.ReadTls(call.Arguments),
            }
            : null;
        var (members, files) = (GuardWatch.Prepare(cluster, patroni), new GuardFiles(directory));
        if (isCheck)
            return await GuardLoginCheck.RunForWatchAsync(call, members, files);
        var log = new GuardLog(
            line => call.Output.WriteLine(ConsoleOutput.Sanitize(line)),
            $"primacy guard -D {ShellWord.Of(directory)} --release",
            call.Time
        );
        call.Output.WriteLine(ConsoleOutput.Sanitize($"The guard watches the server in {directory}."));
        try
        {
            await new GuardWatch(members, files, log, call.Time).RunAsync(call.Cancellation);
        }
        catch (OperationCanceledException) when (call.Cancellation.IsCancellationRequested)
        {
            // SIGTERM is the usual end.
        }
        return ExitCodes.Success;
    }

    /// <summary>The running guard ends the hold, because it would otherwise set the next one at once.</summary>
    public static async Task<int> ReleaseAsync(CommandCall call, string directory)
    {
        LocalServer.ReadVersion(directory);
        var files = new GuardFiles(directory);
        var isRestrained = files.HasOwnRestraint;
        if (isRestrained)
            await RequestReleaseAsync(call, files);
        if (files.ReadRestraint() is Restraint.Fence)
            return call.Fail(
                "the server is fenced, because another primary was seen. For the next step, run: primacy status"
            );
        if (files.HasOwnRestraint)
            return call.Fail(ConsoleOutput.Sanitize(DescribeFailure(files.StandbyNames)));
        call.Output.WriteLine(
            isRestrained
                ? "Commits go on. The guard holds them again only after a standby or Primacy has been back."
                : "The guard makes no commits wait."
        );
        return ExitCodes.Success;
    }

    static async Task RequestReleaseAsync(CommandCall call, GuardFiles files)
    {
        files.RequestRelease();
        var started = call.Time.GetTimestamp();
        try
        {
            while (files.HasOwnRestraint && call.Time.GetElapsedTime(started) < ReleaseTimeout)
                await Task.Delay(GuardState.Interval / 5, call.Time, call.Cancellation);
        }
        finally
        {
            // A request that is left would disarm a later guard.
            if (files.ReadRestraint() is not Restraint.None)
                files.Arm();
        }
    }

    static string DescribeFailure(string standbyNames) =>
        "no guard has ended the hold. Check that the server and its guard run, and read the guard's log. Without the guard, run in "
        + "psql as a superuser: "
        + (
            HoldSettings.Parse(standbyNames) is { } hold
                ? $"{hold.ReleaseStatement}; SELECT pg_reload_conf();"
                : FenceSettings.Parse(standbyNames)?.LiftScript
        );

    static void ValidateUrl(OptionResult result)
    {
        if (result.Tokens is [var url] && HttpUrl.Parse(url.Value) is not { UserInfo: "" })
            result.AddError("--patroni must be a URL without a login, such as http://127.0.0.1:8008");
    }
}
