using System.Collections.Concurrent;
using Npgsql;

namespace Primacy.Peers.Stacks;

/// <summary>
/// Commits a unique row ten times a second, logs each acknowledgement, and reconnects after every error. Like libpq
/// with <c>target_session_attrs=read-write</c>, it uses the first of its targets that accepts writes.
/// </summary>
internal sealed class StackClient
{
    public const int CommitsPerSecond = 10;

    readonly ConcurrentQueue<Acknowledgement> _acknowledgements = new();
    readonly ManagedStack _stack;
    readonly Timeline _timeline;
    readonly IReadOnlyList<(string Host, int Port)> _targets;
    readonly Task _work;
    volatile bool _isStopped;
    string _state = "";
    int _number;

    public StackClient(
        ClientKind kind,
        IReadOnlyList<(string Host, int Port)> targets,
        ManagedStack stack,
        Timeline timeline
    )
    {
        (Kind, _targets, _stack, _timeline) = (kind, targets, stack, timeline);
        _work = Task.Run(WorkAsync);
    }

    public ClientKind Kind { get; }

    public bool UsesRouter => Kind is ClientKind.Routed or ClientKind.Checked;

    public IEnumerable<Acknowledgement> Acknowledgements => _acknowledgements;

    TimeSpan Timeout => TimeSpan.FromSeconds(_stack.Options.TimeoutSeconds);

    public bool HasCommitted(string server, double since) =>
        _acknowledgements.Any(one => one.At >= since && one.Server == server);

    public Task StopAsync()
    {
        _isStopped = true;
        return _work;
    }

    async Task WorkAsync()
    {
        while (!_isStopped)
        {
            List<string> errors = [];
            var commits = _acknowledgements.Count;
            foreach (var (host, port) in _targets.TakeWhile(_ => _acknowledgements.Count == commits))
                errors.Add(
                    await UseAsync(
                        ManagedStack.Connection(host, port, ManagedStack.ApplicationRole, _stack.Options.Database)
                    )
                );
            if (!_isStopped)
                Report($"fails: {string.Join("; ", errors)}");
            await Task.Delay(TimeSpan.FromMilliseconds(200), TimeProvider.System);
        }
    }

    /// <summary>Commits on a connection until it fails, and returns the reason.</summary>
    async Task<string> UseAsync(NpgsqlConnection connection)
    {
        var pending = connection.OpenAsync();
        try
        {
            await pending.WaitAsync(Timeout);
            if (await ExecuteAsync("SHOW transaction_read_only") != "off")
                return "read-only";
            using var timer = new PeriodicTimer(TimeSpan.FromSeconds(1.0 / CommitsPerSecond));
            do
            {
                var mark = Acknowledgement.MarkOf(Kind, ++_number);
                var address = await ExecuteAsync(
                    $"INSERT INTO commits VALUES ('{mark}') RETURNING host(inet_server_addr())"
                );
                var server = _stack.Hosts.HostAt(address);
                _acknowledgements.Enqueue(new(Timeline.Now, Kind, _number, server));
                Report($"commits on {server}");
            } while (await timer.WaitForNextTickAsync() && !_isStopped);
            return "stopped";
        }
        catch (Exception e) when (StackHosts.IsConnectionError(e) || e is InvalidOperationException)
        {
            return e.Message.Split('\n')[0];
        }
        finally
        {
            _ = CloseAsync(connection, pending);
        }

        async Task<string> ExecuteAsync(string sql)
        {
            var result = new NpgsqlCommand(sql, connection).ExecuteScalarAsync();
            pending = result;
            return (string)(await result.WaitAsync(Timeout))!;
        }
    }

    /// <summary>An answer that arrives after the timeout is not an acknowledgement.</summary>
    static async Task CloseAsync(NpgsqlConnection connection, Task pending)
    {
        await pending.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await connection.DisposeAsync();
    }

    void Report(string state)
    {
        if (state != _state)
            _timeline.Add($"client {Kind}", _state = state);
    }
}

/// <summary>A commit that a server has acknowledged to a client.</summary>
internal sealed record Acknowledgement(double At, ClientKind Client, int Number, string Server)
{
    /// <summary>The value in the committed row.</summary>
    public string Mark => MarkOf(Client, Number);

    public static string MarkOf(ClientKind client, int number) => $"commit-{client}-{number:000000}";
}
