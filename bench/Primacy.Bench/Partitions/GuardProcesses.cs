using Primacy.Peers.Stacks;

namespace Primacy.Bench.Partitions;

/// <summary><c>primacy guard --watch</c> on the members. Like systemd, a script restarts it after a second.</summary>
internal sealed class GuardProcesses(string executable, ManagedStack stack)
{
    const string Program = "primacy";

    StackHosts Hosts => stack.Hosts;

    /// <summary>Starts a member's guard, and waits until it has a session on its server.</summary>
    public async Task StartAsync(string node)
    {
        var members = string.Join(',', stack.Nodes.Concat(stack.Witnesses).Select(Hosts.Address));
        var (role, option) = stack is PatroniStack patroni
            ? ("postgres", $"--patroni {patroni.Url(node)}")
            : ("repmgr", "");
        var login = $"host={members} port={ManagedStack.Port} user={role} dbname={role}";
        Hosts.Write(
            node,
            "guard",
            $"""
            export PGPASSWORD={ManagedStack.PasswordOf(role)}
            while :; do
                {executable} guard -D ~/data '{login}' --watch {option}
                echo "the guard has exited with $? at $(date +%s.%3N)"
                sleep 1
            done

            """
        );
        await Hosts.StartAsync(node, "guard", "sh guard");
        await WaitForSessionAsync(node);
    }

    /// <summary>Ends a member's guard with SIGTERM, and waits for its successor.</summary>
    public async Task RestartAsync(string node)
    {
        var since = Timeline.Now;
        await Hosts.SignalAsync(node, HostSignal.Terminate, Program);
        await WaitForSessionAsync(node, since);
    }

    public Task<int[]> ProcessesAsync(string node) => Hosts.ProcessesAsync(node, Program);

    /// <summary>Waits until a member's guard has a session on its server that began after a time.</summary>
    public Task WaitForSessionAsync(string node, double since = 0)
    {
        var sessions = $"""
            SELECT application_name FROM pg_stat_activity
            WHERE application_name LIKE 'primacy-guard watches %' AND backend_start > to_timestamp({since:0.000})
            """;
        return Hosts.UntilAsync(
            async () => await stack.QueryAsync(node, sessions) is not [],
            $"the guard of {node} has connected"
        );
    }
}
