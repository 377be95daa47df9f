using Primacy.Postgres;
using Primacy.Topology;

namespace Primacy.Repair.Readiness;

/// <summary>Checks for each member whether it could be repaired if it lost a split. It changes nothing.</summary>
internal sealed class RepairReadinessCheck(
    RepairDirectory directory,
    AvailableActionsProvider actions,
    RepairTimeouts timeouts,
    TimeProvider time
)
{
    const string Sql = """
        SELECT (current_setting('wal_log_hints') = 'on' OR current_setting('data_checksums') = 'on')::text,
               current_setting('wal_keep_size')
        """;

    public async Task<RepairReadiness> RunAsync(ClusterView view, CancellationToken cancellation) =>
        new(
            view.Cluster,
            time.GetUtcNow(),
            [.. await Task.WhenAll(view.Members.Select(member => CheckAsync(view, member, cancellation)))]
        );

    async Task<MemberRepairReadiness> CheckAsync(ClusterView view, Member member, CancellationToken cancellation)
    {
        if (RepairCaseFinder.Target(view, member) is not { } target)
            return new(
                member.Id,
                [
                    new(
                        "server",
                        false,
                        $"{member.Id} {(member.State is null ? member.NoAnswerReason : "does not stream")}."
                    ),
                ]
            );
        var others = view.Primaries.Concat(view.Standbys).Where(one => one.Id != member.Id);
        var keep =
            others.Select(one => RepairCaseFinder.Target(view, one)).FirstOrDefault(one => one is not null) ?? target;
        var mode = directory.FindCluster(view.Cluster)?.Repair ?? RepairMode.Observe;
        var (available, settings, host) = (
            actions.QueryReadinessAsync(target, keep, cancellation),
            CheckSettingsAsync(target, cancellation),
            CheckHostAsync(target, cancellation)
        );
        return new(
            member.Id,
            [
                .. MemberRepairReadiness.Judge(await available, mode),
                .. await settings,
                .. await host,
                .. mode is RepairMode.Fence or RepairMode.Rejoin && view.Members.Count < AutomationPolicy.MembersMin
                    ? [new("members", false, $"Automatic repair needs {AutomationPolicy.MembersMin} members.")]
                    : (RepairRequirement[])[],
            ]
        );
    }

    async Task<RepairRequirement[]> CheckSettingsAsync(RepairTarget member, CancellationToken cancellation)
    {
        if (directory.FindConnection(member) is not { } settings)
            return [];
        using var deadline = new CancellationTokenSource(timeouts.Availability, time);
        using var linked = CancellationTokenSource.CreateLinkedTokenSource(deadline.Token, cancellation);
        try
        {
            await using var session = await PostgresConnection.OpenAsync(settings, timeouts.Availability, linked.Token);
            var row = await session.QueryRowAsync(Sql);
            return
            [
                row[0] == "true"
                    ? new("rewind", true, "It has checksums or wal_log_hints.")
                    : Advice(
                        "rewind",
                        $"A rejoin needs a new copy. For pg_rewind, set wal_log_hints = on for {member.Instance} and restart it."
                    ),
                row[1] != "0"
                    ? new("retention", true, $"It keeps {row[1]} of WAL.")
                    : Advice(
                        "retention",
                        $"A checkpoint may remove WAL before it is recorded. Set wal_keep_size for {member.Instance}."
                    ),
            ];
        }
        catch (Exception fault) when (!cancellation.IsCancellationRequested && ConnectionErrors.IsExpected(fault))
        {
            return [new("server", false, $"{member.Instance} cannot be queried: {ConnectionErrors.Describe(fault)}.")];
        }
    }

    /// <summary>SQL shows neither the free space on a host nor whether the configured commands can reach it.</summary>
    async Task<RepairRequirement[]> CheckHostAsync(RepairTarget member, CancellationToken cancellation)
    {
        var options = directory.OptionsOf(member.Cluster);
        if (options.CheckCommand.Count == 0)
        {
            return options.StopCommand.Count + options.RejoinCommand.Count > 0
                ?
                [
                    Advice(
                        "host",
                        "Access to the host and its room for a copy are not tested. Set 'checkCommand' under 'repair'."
                    ),
                ]
                : [];
        }
        var command = directory.GetCommand(one => one.CheckCommand, member.Cluster, member.ToInstance());
        var result = await command.RunAsync(timeouts.Observation, time, cancellation);
        return [new("host", result.IsDone, result.Outcome)];
    }

    static RepairRequirement Advice(string name, string detail) => new(name, false, detail) { IsOptional = true };
}
