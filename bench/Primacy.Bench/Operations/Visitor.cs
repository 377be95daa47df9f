using Npgsql;
using Primacy.Peers.Stacks;

namespace Primacy.Bench.Operations;

/// <summary>
/// A customer that opens a new session at a router every second, and buys nothing. The other customers keep their
/// sessions, so they do not show whether logins work.
/// </summary>
internal sealed class Visitor(Site site, Router router)
{
    string _state = "";

    public bool IsAway { get; private set; }

    public void Start() => _ = RunAsync();

    async Task RunAsync()
    {
        for (; !site.HasEnded; await site.DelayAsync(1))
        {
            IsAway = site.Shop.IsClosed;
            if (IsAway)
                continue;
            var fault = await LogInAsync();
            if (fault is null)
                site.Shop.Logins.Enqueue(new(Timeline.Now, router.Kind));
            var state = fault is null ? "logs in" : $"fails: {fault}";
            if (state != _state)
                site.Timeline.Add($"visitor at {router.Kind}", _state = state);
        }
    }

    /// <summary>Returns why the session could not write; null if it could.</summary>
    async Task<string?> LogInAsync()
    {
        var (host, port) = router.Address;
        var connection = ManagedStack.Connection(host, port, ManagedStack.ApplicationRole, Site.Database);
        var answer = AskAsync();
        try
        {
            return await answer.WaitAsync(Customer.Timeout) is "off" ? null : "the server is read-only";
        }
        catch (Exception e) when (StackHosts.IsConnectionError(e) || e is InvalidOperationException)
        {
            return e.Message.Split('\n')[0];
        }
        finally
        {
            _ = StackClient.CloseAsync(connection, answer);
        }

        async Task<object?> AskAsync()
        {
            await connection.OpenAsync();
            return await new NpgsqlCommand("SHOW transaction_read_only", connection).ExecuteScalarAsync();
        }
    }
}
