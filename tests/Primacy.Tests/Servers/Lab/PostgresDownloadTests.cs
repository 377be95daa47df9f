using Primacy.Lab;
using Primacy.Lab.Binaries;
using Xunit;

namespace Primacy.Tests.Lab;

public sealed class PostgresDownloadTests
{
    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Verify_OtherArchiveThanPinned_IsAnError()
    {
        using var directory = new TemporaryDirectory();
        var archive = directory["package.tgz"];
        await File.WriteAllTextAsync(archive, "something else", Cancellation);

        var error = await Assert.ThrowsAsync<LabException>(() =>
            NpmPackage.VerifyAsync(archive, "0ipxynPYHBsr6aM8", Cancellation)
        );

        Assert.Contains("expected 0ipxynPYHBsr6aM8", error.Message, StringComparison.Ordinal);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Get_FromCondaForge_HasTimeZonesAndCollations()
    {
        var failures = new List<string>();
        var directory = await CondaPackage.GetAsync(PostgresSource.DownloadedMajor, failures, null, Cancellation);
        Assert.SkipWhen(directory is null, string.Join("; ", failures));

        await using var lab = await LabCluster.StartAsync(
            new LabOptions
            {
                Name = LabFixture.UniqueName(),
                PostgresMajor = PostgresSource.DownloadedMajor,
                Instances = 1,
            },
            cancellationToken: Cancellation
        );
        var summer = "SELECT to_char(timestamptz '2026-07-01 12:00Z' AT TIME ZONE 'Europe/Berlin', 'HH24')";
        Assert.Equal("14", await lab.QueryScalarAsync<string>(1, summer, Cancellation));
        await lab.ExecuteAsync(1, "CREATE COLLATION german (provider = icu, locale = 'de')", Cancellation);
        Assert.True(await lab.QueryScalarAsync<bool>(1, "SELECT 'ä' < 'b' COLLATE german", Cancellation));
    }
}
