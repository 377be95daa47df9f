using Primacy.Analysis;
using Primacy.Topology;
using Xunit;

namespace Primacy.Incidents;

// The primary admits no new connection. Its open sessions write, and pgpool has cached those of its clients.
public sealed partial class WriteAddressTests
{
    const string Hung = $"{Writing} logins=timeout";

    [Fact]
    public void HungPostmaster_BesideFailingAddresses_IsNamedByTheFirstNotification_AndPgpoolIsNotBlamed()
    {
        HangPostmaster();
        Assert.Equal("Fired WritesBlocked", Sent);

        Pass(120);

        Assert.Equal("Fired WritesBlocked", Sent);
        Assert.Equal(Severity.Critical, Page.Severity);
        Assert.StartsWith("Clients cannot connect to a:", Page.Summary, StringComparison.Ordinal);
        Assert.Null(_sent[0].Incident.OtherFindings);
    }

    [Fact]
    public void HungPostmaster_WhoseAddressMovesToASuccessor_StaysOpen_ButPgpoolDoesNotLengthenTheOutage()
    {
        HangPostmaster();
        Pass(10);
        _target = index => index == 0 ? "b" : Hanging;

        Pass(60, null, "b primary tl=2 lsn=0/6000 started=1m recovered=0/5000 streamed");

        var page = _step.State.Incidents.Single(one => one.Code is VerdictCode.WritesBlocked);
        Assert.Equal(IncidentPhase.Firing, page.Phase);
        Assert.InRange(page.Duration.TotalSeconds, 18, 26);
    }

    void HangPostmaster()
    {
        _reports = [new("vip:5432", AddressOrigin.Configured), new("one:9999", AddressOrigin.Pgpool)];
        Pass(10, "a", Writing);
        Pass(4, Hanging, "claim pgpool closed");
        Pass(8, Hanging, Hung);
    }
}
