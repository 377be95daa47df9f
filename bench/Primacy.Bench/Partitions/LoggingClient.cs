using System.Collections.Concurrent;
using Npgsql;
using Primacy.Peers.Stacks;

namespace Primacy.Bench.Partitions;

/// <summary>
/// Commits 20 unique rows a second, and logs each acknowledgement and error with its wait. It never abandons a commit:
/// when one outlasts its patience, it opens a further session, and still logs a late response.
/// </summary>
internal sealed class LoggingClient
{
    const double CommitSeconds = 0.05;
    const double RetrySeconds = 0.5;

    readonly ConcurrentQueue<Attempt> _log = new();
    readonly ManagedStack _stack;
    readonly Func<(string Host, int Port)> _target;
    readonly TimeSpan _patience;
    volatile bool _isStopped;
    int _marks;

    public LoggingClient(string name, ManagedStack stack, Func<(string Host, int Port)> target, TimeSpan patience)
    {
        (Name, _stack, _target, _patience) = (name, stack, target, patience);
        _ = Task.Run(RunAsync);
    }

    public string Name { get; }

    public IEnumerable<Attempt> Log => _log;

    public IEnumerable<Attempt> Acknowledged => _log.Where(one => one.Error is null);

    public void Stop() => _isStopped = true;

    /// <summary>Waits until a commit that is sent from now on is acknowledged.</summary>
    public Task WaitForCommitAsync()
    {
        var since = Timeline.Now;
        return _stack.Hosts.UntilAsync(() => Acknowledged.Any(one => one.SentAt > since), $"the client {Name} commits");
    }

    public string Format() =>
        string.Concat(_log.Select(one => $"{one.At:0.000}\t{one.Wait:0.000}\t{one.Mark}\t{one.Outcome}\n"));

    /// <summary>Returns the attempts that have waited for long, or whose outcome differs from the one before.</summary>
    public IEnumerable<TimelineEvent> Changes()
    {
        var log = _log.ToArray();
        return log.Where((one, index) => index == 0 || one.Wait > 1 || one.Outcome != log[index - 1].Outcome)
            .Select(one => new TimelineEvent(one.At, $"client {Name}", $"{one.Outcome}, after {one.Wait:0.00} s"));
    }

    async Task RunAsync()
    {
        while (!_isStopped)
        {
            await UseSessionAsync();
            await _stack.Hosts.DelayUntilAsync(Timeline.Now + RetrySeconds);
        }
    }

    async Task UseSessionAsync()
    {
        var (host, port) = _target();
        var connection = ManagedStack.Connection(host, port, ManagedStack.ApplicationRole, _stack.Options.Database);
        var server = "";
        var pending = TryAsync(
            mark: null,
            async () =>
            {
                await connection.OpenAsync();
                await using var command = new NpgsqlCommand("SELECT host(inet_server_addr())", connection);
                server = _stack.Hosts.HostAt($"{await command.ExecuteScalarAsync()}");
            }
        );
        while (await SucceedsInTimeAsync(pending) && !_isStopped)
        {
            await _stack.Hosts.DelayUntilAsync(Timeline.Now + CommitSeconds);
            var mark = $"commit-{Name}-{++_marks:000000}";
            pending = TryAsync(
                mark,
                async () =>
                {
                    await using var command = new NpgsqlCommand($"INSERT INTO commits VALUES ('{mark}')", connection);
                    await command.ExecuteNonQueryAsync();
                }
            );
        }
        _ = StackClient.CloseAsync(connection, pending);

        async Task<bool> TryAsync(string? mark, Func<Task> work)
        {
            var sentAt = Timeline.Now;
            try
            {
                await work();
                if (mark is not null)
                    _log.Enqueue(new(sentAt, Timeline.Now, mark, server, Error: null));
                return true;
            }
            catch (Exception e) when (StackHosts.IsConnectionError(e) || e is InvalidOperationException)
            {
                _log.Enqueue(new(sentAt, Timeline.Now, mark, server, e.Message.Split('\n')[0]));
                return false;
            }
        }
    }

    async Task<bool> SucceedsInTimeAsync(Task<bool> attempt)
    {
        try
        {
            return await attempt.WaitAsync(_patience, TimeProvider.System);
        }
        catch (TimeoutException)
        {
            return false;
        }
    }
}

/// <summary>A commit, or a login that has failed.</summary>
/// <param name="Mark">The committed row; null for a login.</param>
/// <param name="Error">Null if the commit was acknowledged.</param>
internal sealed record Attempt(double SentAt, double At, string? Mark, string Server, string? Error)
{
    public double Wait => At - SentAt;

    public string Outcome =>
        Error is null ? $"acknowledged by {Server}" : $"{(Mark is null ? "login" : "commit")} failed: {Error}";
}
