using System.Collections.Concurrent;
using Primacy.DataDirectory;
using Primacy.Topology;

namespace Primacy.Repair.Readiness;

/// <summary>Runs <c>rejoinCommand</c> as a dry run, and reuses the result: every reader may request a check.</summary>
internal sealed class RejoinDryRun(ServerLookup lookup, TimeProvider time)
{
    public const string Name = "dry-run";

    static readonly TimeSpan Timeout = TimeSpan.FromMinutes(1);

    /// <summary>The dry run lists all files of two servers.</summary>
    static readonly TimeSpan SuccessAgeMax = TimeSpan.FromHours(1);

    /// <summary>Shorter than the interval of the regular checks, so that each of them tries again.</summary>
    static readonly TimeSpan FailureAgeMax = TimeSpan.FromMinutes(4);

    readonly ConcurrentDictionary<(string Cluster, InstanceId), CachedResult> _results = new();

    /// <summary>Returns no requirement if there is no command that could run.</summary>
    /// <param name="keep">The primary, or a standby if the member is the primary.</param>
    public async Task<RepairRequirement[]> CheckAsync(
        ClusterView view,
        RepairTarget member,
        RepairTarget keep,
        CancellationToken cancellation
    )
    {
        var real = lookup.GetCommand(one => one.RejoinCommand, view.Cluster, member.ToInstance(), keep.ToInstance());
        if (real.Availability is not ActionAvailability.Possible { Description: var line })
            return [];
        if (real.ToDryRun() is not { } command)
            return NotTried("Primacy knows no safe dry run of it. Test what it needs with 'checkCommand'.");
        // During a split or failover, the command must not name a server that only seems to be the primary.
        if (view.Primaries is not [var primary])
            return NotTried("that needs exactly one primary.");
        var last = _results.GetValueOrDefault((view.Cluster, member.Instance));
        if (last?.Line != line || time.GetElapsedTime(last.At) > (last.Result.IsMet ? SuccessAgeMax : FailureAgeMax))
        {
            var result = await command.RunAsync(Timeout, time, cancellation);
            var judged = Judge(result, member.Instance, keep.Instance, isPrimary: primary.Id == member.Instance);
            var dated = judged with { Detail = $"At {time.GetUtcNow():HH:mm} UTC: {judged.Detail}" };
            _results[(view.Cluster, member.Instance)] = last = new(line, time.GetTimestamp(), dated);
        }
        return [last.Result];
    }

    /// <summary>Both programs end with an error where a server has a role that it would not have in a repair.</summary>
    static RepairRequirement Judge(StepResult result, InstanceId member, InstanceId keep, bool isPrimary)
    {
        bool Has(string text) => result.Outcome.Contains(text, StringComparison.Ordinal);
        var finding =
            result.IsDone ? $"The dry run against {keep} has passed."
            : Has("database is still running in state")
                ? $"It has read its configuration and the data directory. repmgr checks no more while {member} runs."
            : isPrimary && (Has(KeptPrimary.NotAPrimary) || Has(KeptPrimary.IsLocalServer))
                ? $"It has read the data directory and logged in. It checks no more while {member} is the primary."
            : null;
        return finding is null
            ? new(Name, false, $"'rejoinCommand' with --dry-run failed. {result.Outcome}")
            {
                IsUnknown = result.HasTimedOut,
            }
            : new(Name, true, finding);
    }

    static RepairRequirement[] NotTried(string reason) =>
        [new(Name, false, $"'rejoinCommand' is not tried: {reason}") { IsOptional = true }];

    sealed record CachedResult(string Line, long At, RepairRequirement Result);
}
