using Primacy.Topology;

namespace Primacy.Scenarios;

/// <summary>An address of the application, at which Primacy logs in every two seconds.</summary>
sealed class ScenarioAddress(string name)
{
    static readonly TimeSpan Interval = TimeSpan.FromSeconds(2);

    AddressReport _report = new(name, AddressOrigin.Configured);
    Queue<ReachedServer?> _servers = [];

    /// <summary>Sets the servers that the next logins find in turn; null for a login that times out.</summary>
    public void LeadTo(IEnumerable<ReachedServer?> servers) => _servers = new(servers);

    public AddressReport At(DateTimeOffset now)
    {
        if ((now - _report.At)?.Duration() < Interval)
            return _report;
        var server = _servers.Dequeue();
        _servers.Enqueue(server);
        var login = new AddressReport(name, AddressOrigin.Configured)
        {
            At = now,
            Server = server,
            Error = server is null ? "does not respond in time" : null,
        };
        return _report = login.After(_report);
    }
}
