using Npgsql;
using Primacy.Peers.Stacks;

namespace Primacy.Bench.Operations;

/// <summary>
/// Orders through a router, and pays an earlier invoice. After an error, the customer tries that payment again, and
/// also pays every other recent invoice that the shop shows as open again.
/// </summary>
/// <param name="router">The router at that address; null if it is the address of a member.</param>
internal sealed class Customer(Site site, int number, (string Host, int Port) address, RouterKind? router)
{
    const int OpenInvoices = 20;
    const int RememberedPayments = 30;

    public static readonly TimeSpan Timeout = TimeSpan.FromSeconds(10);

    readonly Queue<string> _open = new();
    readonly List<string> _paid = [];
    Task _pending = Task.CompletedTask;
    string _state = "";
    double _sentAt;
    int _count;
    bool _hasEnded;
    bool _reconnects;

    public int Number => number;

    public bool IsAway { get; private set; }

    bool Stays => !_hasEnded && !_reconnects && !site.Shop.IsClosed;

    public void Start() => _ = RunAsync();

    public void Reconnect() => _reconnects = true;

    public void End() => _hasEnded = true;

    async Task RunAsync()
    {
        while (!_hasEnded)
        {
            (IsAway, _reconnects) = (site.Shop.IsClosed, false);
            if (!IsAway)
                await VisitAsync();
            await site.DelayAsync(0.5);
        }
        IsAway = true;
    }

    async Task VisitAsync()
    {
        var connection = ManagedStack.Connection(
            address.Host,
            address.Port,
            ManagedStack.ApplicationRole,
            Site.Database
        );
        string? unanswered = null;
        try
        {
            _sentAt = Timeline.Now;
            await (_pending = connection.OpenAsync()).WaitAsync(Timeout);
            if (await QueryAsync(connection, "SHOW transaction_read_only") != "off")
            {
                Fail("the server is read-only");
                return;
            }
            foreach (var invoice in _paid.Index().TakeLast(RememberedPayments).Where(one => one.Index % 2 == 0))
                await PayAsync(connection, invoice.Item);
            for (; Stays; await site.DelayAsync(_paid is [] ? 0 : site.Shop.PauseSeconds))
            {
                if (_open.Count >= OpenInvoices)
                {
                    await PayAsync(connection, _open.Peek());
                    _paid.Add(_open.Dequeue());
                }
                var invoice = NextMark("invoice");
                unanswered = invoice;
                await CommitAsync(connection, $"SELECT place('{invoice}', {_count})", invoice, invoice);
                unanswered = null;
                _open.Enqueue(invoice);
            }
        }
        catch (Exception e) when (StackHosts.IsConnectionError(e) || e is InvalidOperationException)
        {
            if (unanswered is not null)
                site.Shop.Unanswered.Enqueue(unanswered);
            Fail(e.Message.Split('\n')[0]);
        }
        finally
        {
            _ = StackClient.CloseAsync(connection, _pending);
        }
    }

    Task PayAsync(NpgsqlConnection connection, string invoice)
    {
        var payment = NextMark("payment");
        return CommitAsync(connection, $"SELECT pay('{invoice}', '{payment}')", invoice, payment);
    }

    /// <summary>
    /// An acknowledgement also counts if it comes after the customer has given up. The kernel still delivers a request
    /// when the server's cable is back.
    /// </summary>
    Task CommitAsync(NpgsqlConnection connection, string sql, string invoice, string mark)
    {
        _sentAt = Timeline.Now;
        return (_pending = SendAsync()).WaitAsync(Timeout);

        async Task SendAsync()
        {
            if ($"{await new NpgsqlCommand(sql, connection).ExecuteScalarAsync()}" is [_, ..] serverAddress)
                Record(serverAddress, invoice, mark);
        }
    }

    string NextMark(string kind) => $"{kind}-{(char)('a' + number)}{++_count:00000}";

    async Task<string> QueryAsync(NpgsqlConnection connection, string sql)
    {
        var answer = new NpgsqlCommand(sql, connection).ExecuteScalarAsync();
        _pending = answer;
        return $"{await answer.WaitAsync(Timeout)}";
    }

    void Record(string serverAddress, string invoice, string mark)
    {
        var server = site.Hosts.HostAt(serverAddress);
        site.Shop.Receipts.Enqueue(new(Timeline.Now, number, router, server, invoice, mark));
        Report($"commits on {server}");
    }

    void Fail(string reason)
    {
        site.Shop.Failures.Enqueue(new(_sentAt, router));
        Report($"fails: {reason}");
    }

    void Report(string state)
    {
        if (state != _state)
            site.Timeline.Add(
                $"customer {number} at {router?.Name ?? site.Hosts.HostAt(address.Host)}",
                _state = state
            );
    }
}
