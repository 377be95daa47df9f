using Xunit;

namespace Primacy.Topology;

/// <summary>Mapping of reported servers to declared members, and the maximum age of reports.</summary>
public sealed class ManagerReportsTests
{
    static readonly DateTimeOffset Noon = new(2026, 1, 1, 12, 0, 0, TimeSpan.Zero);

    [Theory]
    [InlineData(0, true)]
    [InlineData(30, true)]
    [InlineData(30.001, false)]
    [InlineData(-30, true)]
    [InlineData(-30.001, false)]
    public void Report_is_valid_for_half_a_minute_in_both_directions(double age, bool isFresh)
    {
        var report = new ManagerReport
        {
            Manager = "repmgr",
            Source = "test",
            At = Noon,
        };
        Assert.Equal(isFresh, report.IsFresh(Noon.AddSeconds(age)));
        Assert.False((report with { Error = "does not respond" }).IsFresh(Noon.AddSeconds(age)));
    }

    [Theory]
    [InlineData("b", "host-a", 5432, "b")]
    [InlineData("node2", "host-b", 5432, "b")]
    [InlineData("node2", "host-b", null, "b")]
    [InlineData("node2", "host-b", 6432, null)]
    [InlineData("node2", "10.0.0.2", 5432, "b")]
    [InlineData("node2", "10.0.0.3", 5432, "c")]
    [InlineData("node2", "10.9.9.9", 5432, null)]
    [InlineData("node2", "shared", 5433, "e")]
    [InlineData("node2", "shared", null, null)]
    [InlineData("node2", null, 5432, null)]
    public void Reported_member_is_matched_by_name_or_unique_address(
        string name,
        string? host,
        int? port,
        string? expected
    )
    {
        EquatableArray<Instance> declared =
        [
            new(new("a"), "host-a", 5432),
            new(new("b"), "host-b", 5432),
            new(new("c"), "host-c", 5432),
            new(new("d"), "shared", 5432),
            new(new("e"), "shared", 5433),
        ];
        // The address of b has changed since its last answer, and c no longer responds.
        var lastKnown = LastKnownCluster.Empty.Update(declared, [Answer("b", "10.9.9.9"), Answer("c", "10.0.0.3")]);
        var view = lastKnown.ToView(
            "orders",
            Noon,
            declared,
            new ClusterObservations([Answer("b", "10.0.0.2")], SupplementaryEvidence.None)
        );
        Assert.Equal(expected, view.FindMember(new ReportedMember(name, host, port, null, ""))?.Id.Name);
    }

    static Observation Answer(string name, string address)
    {
        var state = new ServerState
        {
            Role = ServerRole.Standby,
            System = new(7501),
            StartedAt = Noon,
            Version = 180004,
            Address = address,
        };
        return new(new(name), Noon, TimeSpan.Zero, new ProbeOutcome.Answered(state));
    }
}
