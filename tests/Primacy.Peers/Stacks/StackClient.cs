using Npgsql;

namespace Primacy.Peers.Stacks;

/// <summary>
/// Commits unique rows at a fixed rate on the first of its targets that accepts them, logs each acknowledgement, and
/// reconnects after every error.
/// </summary>
internal sealed class StackClient(ClientOptions options, StackRun run)
{
    const double RetrySeconds = 0.2;

    /// <summary>Every attempt on a standby costs it a process.</summary>
    const double ReadOnlyRetrySeconds = 1;
    const string ReadOnly = "read-only";

    static readonly TimeSpan CancelDelay = TimeSpan.FromMilliseconds(200);

    Task _pending = Task.CompletedTask;
    string _state = "";
    int _attempts;
    int _commits;

    TimeSpan Timeout => TimeSpan.FromSeconds(run.Stack.Options.TimeoutSeconds);

    public async Task RunAsync()
    {
        while (!run.HasEnded)
        {
            List<string> errors = [];
            var before = _commits;
            foreach (var (host, port) in run.Targets(options.Route).TakeWhile(_ => _commits == before && !run.IsQuiet))
            {
                if (await UseAsync(host, port) is { } error)
                    errors.Add(error);
            }
            if (_commits == before && errors is not [])
                Report($"fails: {string.Join("; ", errors)}");
            await run.Hosts.DelayUntilAsync(
                Timeline.Now + (_commits == before && errors.Contains(ReadOnly) ? ReadOnlyRetrySeconds : RetrySeconds)
            );
        }
    }

    /// <summary>Commits on a new connection, and returns the error that ended it, if any.</summary>
    async Task<string?> UseAsync(string host, int port)
    {
        var connection = ManagedStack.Connection(host, port, ManagedStack.ApplicationRole, run.Stack.Options.Database);
        try
        {
            await (_pending = connection.OpenAsync()).WaitAsync(Timeout);
            if (
                options.Style is CommitStyle.Plain
                && await QueryAsync(connection, "SHOW transaction_read_only") != "off"
            )
                return ReadOnly;
            using var timer = new PeriodicTimer(TimeSpan.FromSeconds(1.0 / options.CommitsPerSecond));
            do await CommitAsync(connection);
            while (!options.Reconnects && await timer.WaitForNextTickAsync() && !run.HasEnded && !run.IsQuiet);
            return null;
        }
        catch (PostgresException e) when (e.SqlState is PostgresErrorCodes.FeatureNotSupported)
        {
            return ReadOnly;
        }
        catch (Exception e)
            when (StackHosts.IsConnectionError(e) || e is InvalidOperationException or OperationCanceledException)
        {
            return e.Message.Split('\n')[0];
        }
        finally
        {
            _ = CloseAsync(connection, _pending);
        }
    }

    async Task CommitAsync(NpgsqlConnection connection)
    {
        var (mark, sentAt) = ($"commit-{options.Route}-{++_attempts:000000}", Timeline.Now);
        run.Attempts[mark] = sentAt;
        if (options.Style is not CommitStyle.Plain)
            await QueryAsync(connection, "BEGIN READ WRITE");
        if (options.Style is CommitStyle.Asynchronous)
            await QueryAsync(connection, "SET LOCAL synchronous_commit = off");
        var address = await QueryAsync(
            connection,
            $"INSERT INTO commits VALUES ('{mark}') RETURNING host(inet_server_addr())"
        );
        if (options.Style is not CommitStyle.Plain)
            await QueryAsync(connection, "COMMIT", cancelsIfSlow: options.Style is CommitStyle.Cancelling);
        var server = run.Hosts.HostAt(address);
        run.Commits.Enqueue(new(sentAt, Timeline.Now, options, mark, server));
        _commits++;
        Report($"commits on {server}");
    }

    async Task<string> QueryAsync(NpgsqlConnection connection, string sql, bool cancelsIfSlow = false)
    {
        var command = new NpgsqlCommand(sql, connection);
        var answer = command.ExecuteScalarAsync();
        _pending = answer;
        // The request blocks its thread while the server is frozen.
        if (cancelsIfSlow && await Task.WhenAny(answer, Task.Delay(CancelDelay, TimeProvider.System)) != answer)
            _ = Task.Factory.StartNew(command.Cancel, default, TaskCreationOptions.LongRunning, TaskScheduler.Default);
        return $"{await answer.WaitAsync(Timeout)}";
    }

    /// <summary>An answer that arrives after the timeout is not an acknowledgement.</summary>
    public static async Task CloseAsync(NpgsqlConnection connection, Task pending)
    {
        await pending.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await connection.DisposeAsync();
    }

    void Report(string state)
    {
        if (state != _state)
            run.Timeline.Add($"client {options.Route}", _state = state);
    }
}
