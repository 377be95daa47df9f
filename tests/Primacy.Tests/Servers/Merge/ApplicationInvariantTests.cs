using Xunit;
using static Primacy.Tests.Merge.MergeLab;

namespace Primacy.Tests.Merge;

/// <summary>
/// Checks that a merge without decisions keeps the invariant of each <see cref="SampleApplication"/>. A model wrote the
/// applications from the merge's rule, without knowledge of the merge's code. They share one split and one decoding.
/// </summary>
public sealed class ApplicationInvariantTests(ApplicationInvariantTests.Failover failover)
    : IClassFixture<ApplicationInvariantTests.Failover>
{
    static readonly Dictionary<string, SampleApplication> All = new([
        .. RailsApplications.All,
        .. DjangoApplications.All,
        .. PrismaApplications.All,
        .. EfCoreApplications.All,
    ]);

    public static TheoryData<string> Applications => [.. All.Keys];

    [Theory]
    [MemberData(nameof(Applications))]
    public async Task Recover_WithoutDecisions_KeepsTheInvariant_AndAppliesUntouchedWork(string database)
    {
        var (application, lab) = (All[database], failover.Split.Lab);
        await AssertInvariantAsync(Lost, "on the old primary");
        await AssertInvariantAsync(Kept, "before the merge");
        Assert.True(await HasControlAsync(Lost), "The control is missing on the old primary");
        Assert.False(await HasControlAsync(Kept), "The control is present before the merge");

        var first = await MergeAsync();
        if (application.Answer is { } answer)
        {
            Assert.Contains(answer, first.Output, StringComparison.Ordinal);
            await MergeAsync(answer);
        }
        if (application.BlindSpot is BlindSpot.None)
            await AssertInvariantAsync(Kept, "after --yes");
        Assert.True(await HasControlAsync(Kept), "The control is missing after --yes");

        await MergeAsync("", "--auto");
        if (application.BlindSpot is BlindSpot.None)
            await AssertInvariantAsync(Kept, "after --yes --auto");

        async Task AssertInvariantAsync(int server, string when)
        {
            var violations = await lab.ListAsync(server, database, application.Violations);
            Assert.True(violations is "", $"The invariant is broken {when}: {violations}");
        }

        async Task<bool> HasControlAsync(int server) =>
            await lab.ListAsync(server, database, application.Control) is not "";

        async Task<RecoverRun> MergeAsync(string decisions = "", params string[] options)
        {
            string[] arguments = ["--database", database, .. options];
            var run = await RecoverRun.TryAsync(lab.Servers.Lab, Kept, failover.Split.Export, decisions, arguments);
            Assert.True(run.Exit is 0 or 3, $"Exit code {run.Exit}: {run.Error}");
            return run;
        }
    }

    /// <summary>The servers after all applications have written, and the old primary's WAL was decoded.</summary>
    public sealed class Failover : IAsyncLifetime
    {
        internal DecodedMergeTests.Split Split { get; } =
            new() { Histories = All.ToDictionary(one => one.Key, one => one.Value.History) };

        public ValueTask InitializeAsync() => Split.InitializeAsync();

        public ValueTask DisposeAsync() => Split.DisposeAsync();
    }
}
