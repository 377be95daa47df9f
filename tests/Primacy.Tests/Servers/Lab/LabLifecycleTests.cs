using Npgsql;
using Primacy.Lab;
using Primacy.Lab.Registry;
using Primacy.Lab.Servers;
using Xunit;

namespace Primacy.Tests.Lab;

public sealed class LabLifecycleTests
{
    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task TwoLabs_RunSideBySideAndAreRemovedCompletely()
    {
        var (first, second) = (await StartAsync(), await StartAsync());
        await using (first)
        await using (second)
        {
            var identifiers = new[]
            {
                await first.QueryScalarAsync<long>(
                    1,
                    "SELECT system_identifier FROM pg_control_system()",
                    Cancellation
                ),
                await second.QueryScalarAsync<long>(
                    1,
                    "SELECT system_identifier FROM pg_control_system()",
                    Cancellation
                ),
            };
            Assert.Equal(2, identifiers.Distinct().Count());
        }

        foreach (var lab in (LabCluster[])[first, second])
        {
            Assert.False(Directory.Exists(lab.Directory));
            Assert.Empty(ProcessTable.PostgresProcessesIn(lab.Instances[0].DataDirectory));
        }
    }

    [Fact]
    public async Task LabName_IsUniqueAndUnknownNameListsLabs()
    {
        await using var lab = await StartAsync();

        var taken = await Assert.ThrowsAsync<LabException>(() =>
            LabCluster.StartAsync(new LabOptions { Name = lab.Name, Instances = 1 }, null, Cancellation)
        );
        var missing = await Assert.ThrowsAsync<LabException>(() =>
            LabCluster.AttachAsync("no-such-lab", null, TimeProvider.System, Cancellation)
        );

        Assert.Contains("already running", taken.Message, StringComparison.Ordinal);
        Assert.Contains(lab.Name, missing.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Start_RemovesLabsWithoutOwner()
    {
        await using var orphan = await StartAsync();
        orphan.Freeze(1);
        var directory = new LabDirectory(orphan.Directory);
        directory.Write(directory.ReadManifest()! with { Owner = new LabOwner(Environment.ProcessId, StartTime: "0") });

        await using var next = await StartAsync();

        Assert.False(Directory.Exists(orphan.Directory));
        Assert.Empty(ProcessTable.PostgresProcessesIn(orphan.Instances[0].DataDirectory));
    }

    [Fact]
    public async Task Dispose_FrozenAndPartitionedLab_RemovesIt()
    {
        var lab = await StartAsync();
        await lab.PartitionAsync(1, Cancellation);
        lab.Freeze(1);

        await lab.DisposeAsync();

        Assert.False(Directory.Exists(lab.Directory));
        Assert.Empty(ProcessTable.PostgresProcessesIn(lab.Instances[0].DataDirectory));
    }

    [Fact]
    public async Task MonitorRole_RequiresPassword()
    {
        await using var lab = await StartAsync();

        await using var right = new NpgsqlConnection($"{lab.ConnectionString(1)};Pooling=false");
        await right.OpenAsync(Cancellation);
        await using var wrong = new NpgsqlConnection($"{lab.ConnectionString(1)};Pooling=false;Password=wrong");
        var refused = await Assert.ThrowsAsync<PostgresException>(() => wrong.OpenAsync(Cancellation));

        Assert.Equal(PostgresErrorCodes.InvalidPassword, refused.SqlState);
    }

    [Theory]
    [InlineData("Upper Case", 1, null, "Invalid lab name")]
    [InlineData("fine", 0, null, "1 to 9 instances, got 0")]
    [InlineData("fine", 10, null, "1 to 9 instances, got 10")]
    [InlineData("fine", 1, 12, "PostgreSQL 12 is not supported: use 13 to 19")]
    public async Task Start_InvalidOptions_FailsWithReason(string name, int instances, int? postgres, string reason)
    {
        var options = new LabOptions
        {
            Name = name,
            Instances = instances,
            PostgresMajor = postgres,
        };

        var failure = await Assert.ThrowsAsync<LabException>(() => LabCluster.StartAsync(options, null, Cancellation));

        Assert.Contains(reason, failure.Message, StringComparison.Ordinal);
    }

    static Task<LabCluster> StartAsync() =>
        LabCluster.StartAsync(new LabOptions { Name = LabFixture.UniqueName(), Instances = 1 }, null, Cancellation);
}
