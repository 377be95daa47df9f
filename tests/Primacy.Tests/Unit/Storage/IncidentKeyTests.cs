using Microsoft.Extensions.Time.Testing;
using Primacy.Incidents;
using Primacy.Storage;
using Primacy.Timelines;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Storage;

/// <summary>Incident keys of other replicas, as they appear in links of notifications.</summary>
public sealed class IncidentKeyTests : IDisposable
{
    readonly TemporaryDirectory _directory = new();
    readonly SqliteJournal _journal;

    public IncidentKeyTests() =>
        _journal = SqliteJournal.Open(_directory.Path, new FakeTimeProvider(TestIncidents.Start));

    public void Dispose()
    {
        _journal.Dispose();
        _directory.Dispose();
    }

    [Theory]
    [InlineData("eu/orders/multiple-primaries/20260301T030000.000Z", 0)]
    [InlineData("eu/orders/multiple-primaries/20260301T030014.999Z", 0)]
    [InlineData("eu/orders/multiple-primaries/20260301T030015.001Z", 30)]
    [InlineData("eu/orders/multiple-primaries/20260301T025900.000Z", 0)]
    [InlineData("eu/orders/multiple-primaries/20260301T025859.999Z", null)]
    [InlineData("eu/orders/multiple-primaries/20260301T030130.000Z", 30)]
    [InlineData("eu/orders/multiple-primaries/20260301T030130.001Z", null)]
    [InlineData("eu/orders/multiple-primaries/without-lease", 0)]
    [InlineData("eu/orders/no-primary/without-lease", null)]
    [InlineData("eu/orders/no-primary/20260301T030000.000Z", null)]
    [InlineData("orders/multiple-primaries/20260301T030000.000Z", null)]
    [InlineData("eu/orders/multiple-primaries/yesterday", null)]
    [InlineData("multiple-primaries/20260301T030000.000Z", null)]
    [InlineData("", null)]
    public void Key_of_another_replica_finds_the_incident_with_the_nearest_start(string key, int? number)
    {
        Append(TestIncidents.Resolved(TestIncidents.Firing("eu/orders", 30)), TestIncidents.Firing("eu/orders", 0));
        Assert.Equal(number, (int?)(_journal.Incident(key)?.Since - TestIncidents.Start)?.TotalSeconds);
        Assert.Equal(_journal.Incident(key)?.Key, _journal.History.FindIncident(key)?.Incident.Key);
    }

    [Fact]
    public void Key_of_another_replica_finds_the_whole_history()
    {
        var incident = TestIncidents.Firing("eu/orders");
        Append(incident);
        var history = _journal.History.FindIncident("eu/orders/multiple-primaries/20260301T030001.500Z");
        Assert.Equal(incident.Key, history?.Incident.Key);
        Assert.Single(history!.Events);
    }

    void Append(params Incident[] incidents)
    {
        foreach (var incident in incidents)
        {
            EquatableArray<Incident> open = incident.Phase is IncidentPhase.Resolved ? [] : [incident];
            IncidentEvent[] events =
                incident.Phase is IncidentPhase.Resolved
                    ? [TestIncidents.ResolvedEvent(incident)]
                    : [TestIncidents.FiredEvent(incident)];
            _journal.Append(incident.Cluster, LastKnownCluster.Empty, open, events.ToEquatableArray());
        }
    }
}
