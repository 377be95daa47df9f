using System.Security.Cryptography.X509Certificates;
using Primacy.Evidence;
using Primacy.Monitoring;
using Primacy.Postgres;
using Primacy.Repair;
using Primacy.Repair.Fencing;
using Primacy.Tests.Postgres;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Monitoring;

/// <summary>The server has a self-signed certificate for localhost.</summary>
public sealed class ProbeTlsTests : IDisposable
{
    static readonly InstanceId Db1 = new("db1");

    const string Message = "database \"postgres\" does not exist";

    readonly X509Certificate2 _certificate = Certificates.SelfSigned("localhost");
    readonly TemporaryDirectory _directory = new();
    readonly string _root;

    public ProbeTlsTests()
    {
        _root = _directory["root.crt"];
        File.WriteAllText(_root, _certificate.ExportCertificatePem());
    }

    [Theory]
    [InlineData(SslMode.Prefer)]
    [InlineData(SslMode.Require)]
    [InlineData(SslMode.VerifyCA)]
    [InlineData(SslMode.VerifyFull)]
    internal async Task Probe_TrustedCertificate_Connects(SslMode mode)
    {
        var failure = await ObserveFailureAsync(settings => settings with { SslMode = mode, SslRootCert = _root });

        Assert.Equal((ProbeFailure.DatabaseMissing, Message), (failure.Failure, failure.Detail));
    }

    [Fact]
    public async Task Probe_CertificateForOtherHost_FailsWithVerifyFull()
    {
        var failure = await ObserveFailureAsync(settings =>
            settings with
            {
                Host = "127.0.0.1",
                SslMode = SslMode.VerifyFull,
                SslRootCert = _root,
            }
        );

        Assert.Equal(ProbeFailure.Tls, failure.Failure);
        Assert.StartsWith(
            "the server's certificate does not name the host 127.0.0.1",
            failure.Detail,
            StringComparison.Ordinal
        );
    }

    [Theory]
    [InlineData(SslMode.Require)]
    [InlineData(SslMode.VerifyCA)]
    [InlineData(SslMode.VerifyFull)]
    internal async Task Probe_CertificateOfOtherRoot_IsRejected(SslMode mode)
    {
        using var other = Certificates.SelfSigned("localhost");
        var root = _directory["other.crt"];
        await File.WriteAllTextAsync(root, other.ExportCertificatePem(), TestContext.Current.CancellationToken);

        var failure = await ObserveFailureAsync(settings => settings with { SslMode = mode, SslRootCert = root });

        Assert.Equal(ProbeFailure.Tls, failure.Failure);
    }

    [Fact]
    public async Task Probe_KeyFileMissing_ErrorNamesFile()
    {
        var failure = await ObserveFailureAsync(settings =>
            settings with
            {
                SslMode = SslMode.Require,
                SslKey = "/no/such.key",
            }
        );

        Assert.Equal(ProbeFailure.Configuration, failure.Failure);
        Assert.Equal("the sslkey /… does not exist", failure.Detail);
    }

    [Fact]
    public async Task Probe_InvalidCertificateFile_ReturnsConfigurationFailure()
    {
        var file = _directory["client.crt"];
        await File.WriteAllTextAsync(file, "not a certificate", TestContext.Current.CancellationToken);

        var failure = await ObserveFailureAsync(settings =>
            settings with
            {
                SslMode = SslMode.Require,
                SslCert = file,
                SslKey = file,
            }
        );

        Assert.Equal(ProbeFailure.Configuration, failure.Failure);
    }

    [Fact]
    public async Task ReadHistory_InvalidCertificateFile_ReturnsNull()
    {
        await using var server = FakePostgresServer.Start(session =>
            session.RefuseAsync("3D000", Message, _certificate)
        );
        var reader = new WalEvidenceReader(
            new Dictionary<InstanceId, ConnectionSettings> { [Db1] = WithoutCertificate(server) },
            TimeProvider.System
        );

        var history = await reader.ReadHistoryAsync(Db1, TestContext.Current.CancellationToken);

        Assert.Null(history);
    }

    [Fact]
    public async Task CheckAvailability_InvalidCertificateFile_IsImpossible()
    {
        await using var server = FakePostgresServer.Start(session =>
            session.RefuseAsync("3D000", Message, _certificate)
        );
        var loser = new RepairTarget("orders", Db1, "localhost", server.Port, new(1), new(1), default);
        InstanceOptions instance = new(loser.ToInstance(), WithoutCertificate(server));
        var lookup = new ServerLookup(() => [new() { Name = "orders", Instances = [instance] }]);
        var fence = new SqlFence(lookup, TimeProvider.System);

        var availability = await fence.CheckAvailabilityAsync(loser, TestContext.Current.CancellationToken);

        Assert.Contains(
            "db1 cannot be queried: a certificate or key is unusable",
            Assert.IsType<ActionAvailability.Impossible>(availability).Reason,
            StringComparison.Ordinal
        );
    }

    public void Dispose()
    {
        _certificate.Dispose();
        _directory.Dispose();
    }

    ConnectionSettings WithoutCertificate(FakePostgresServer server)
    {
        var file = _directory["client.crt"];
        File.WriteAllText(file, "not a certificate");
        return ProbeExtensions.Settings(server.Port) with
        {
            Host = "localhost",
            SslMode = SslMode.Require,
            SslCert = file,
            SslKey = file,
        };
    }

    async Task<ProbeOutcome.Failed> ObserveFailureAsync(Func<ConnectionSettings, ConnectionSettings> change)
    {
        await using var server = FakePostgresServer.Start(session =>
            session.RefuseAsync("3D000", Message, _certificate)
        );
        await using var probe = ProbeExtensions.Of(
            change(ProbeExtensions.Settings(server.Port) with { Host = "localhost" })
        );
        return await probe.ObserveFailureAsync();
    }
}
