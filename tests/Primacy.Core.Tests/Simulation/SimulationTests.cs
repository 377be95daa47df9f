using System.Globalization;
using Primacy.Simulation.Checks;
using Xunit;

namespace Primacy.Simulation;

/// <summary>
/// Many short simulations of a cluster that fails over, splits and recovers, observed over an unreliable network. The
/// seeds are fixed; PRIMACY_SIM_SEED and PRIMACY_SIM_COUNT select others, and bench/simulate runs many.
/// </summary>
public sealed class SimulationTests
{
    static readonly int Seed = Setting("PRIMACY_SIM_SEED", 1);
    static readonly int Count = Setting("PRIMACY_SIM_COUNT", 500);

    [Fact]
    public void Overlapping_faults_violate_no_invariant()
    {
        // Fewer histories contain no automatic repair.
        var run = Run("wild", Seed, Math.Max(150, Count));
        Assert.True(run.Fired > 0 && run.Splits > 0, "No simulation led to a split.");
        Assert.True(run.Repairs > 0, "No simulation led to an automatic repair.");
    }

    [Fact]
    public void Early_splits_often_lead_to_an_automatic_repair() =>
        Assert.InRange(Run("split", 1, 100).Repairs, 5, 100);

    [Fact]
    public void Protection_violates_no_invariant() => Run("protect", Seed, Count / 4);

    [Fact]
    public void Repairs_outlast_their_partitions() => Run("partition", Seed, Count / 8);

    [Fact]
    public void Plans_outlast_a_crash_at_each_step() => Run("plan", Seed, Protection.PlanEpisode.Seeds);

    [Fact]
    public void Wrong_primaries_are_stopped_at_any_rate_of_commits() => Run("traffic", Seed, Count / 25);

    [Fact]
    public void Pgpool_is_never_the_reason_for_a_long_outage() => Run("router", Seed, Math.Max(24, Count / 12));

    [Fact]
    public void Second_failures_violate_no_invariant() => Run("second", Seed, Count / 8);

    [Fact]
    public void Guards_stop_a_primary_that_is_cut_off_and_harm_no_other() =>
        Assert.True(
            Run("isolation", Seed, Math.Max(200, Count)) is { Splits: > 0, Repairs: > 0 },
            "No guard has fenced."
        );

    [Fact]
    public void The_address_of_the_application_proves_and_decides_a_split() => Run("address", Seed, Count / 8);

    [Fact]
    public void Outages_are_paged_in_time_truthfully_and_few_times() => Run("outage", Seed, Count / 10);

    [Fact]
    public void Only_a_silent_standby_for_which_pgpool_waits_is_detached() =>
        Run("silent-standby", Seed, Math.Max(6, Count / 32));

    [Fact]
    public void Following_the_advice_ends_all_alerts_and_hides_no_loss() => Run("advice", Seed, Count / 8);

    [Fact]
    public void Advice_in_a_synchronous_cluster_never_leads_to_hanging_commits() =>
        Run("synchronous", Seed, Count / 16);

    [Fact]
    [Trait("Category", "Slow")]
    public void Protection_reaches_every_phase_and_effect()
    {
        var withPgpool = Enumerable
            .Range(1, 3)
            .Select(Protection.ProtectionHistory.RunTraffic)
            .Concat(Enumerable.Range(1, 8).Select(Protection.ProtectionHistory.RunRouter))
            .Append(Protection.ProtectionHistory.RunSilentStandby(0));
        var runs = Enumerable.Range(1, 100).Select(Protection.ProtectionHistory.Run).Concat(withPgpool).ToArray();

        Assert.Equal(Enum.GetValues<Repair.LoserPhase>(), runs.SelectMany(run => run.Phases).Distinct().Order());
        Assert.Equal(Enum.GetValues<Repair.RepairAction>(), runs.SelectMany(run => run.Actions).Distinct().Order());
    }

    [Fact]
    [Trait("Category", "Slow")]
    public void Saving_violates_no_rule()
    {
        var runs = Enumerable
            .Range(Seed, Math.Max(40, Count / 12))
            .Select(seed => new Saving.SavingHistory(seed))
            .ToList();

        Assert.All(runs, run => run.Run());

        string[] rare =
        [
            .. Enum.GetNames<Saving.RecordingStep>(),
            "KeptFiles",
            "StandbyWal",
            "deletion for space",
            "restart",
            "merge",
        ];
        Assert.Empty(rare.Except(runs.SelectMany(run => run.Log)));
    }

    [Fact]
    [Trait("Category", "Slow")]
    public void Ledger_violates_no_rule()
    {
        // Fewer runs would miss one of the rare events.
        var count = Math.Max(100, Count / 5);
        var runs = Enumerable.Range(Seed, count).Select(seed => new Ledger.LedgerHistory(seed)).ToList();

        Assert.All(runs, run => run.Run());

        string[] rare =
        [
            "fail-back",
            "restore",
            "failover in a split",
            "three primaries",
            "outage of 2",
            "merge",
            "undo",
            "snapshot",
            "lost fence",
            "rescue",
            "more commits than dismissed",
        ];
        Assert.Empty(rare.Except(runs.SelectMany(run => run.Log)));
    }

    [Fact]
    public void Rapid_faults_violate_no_invariant() => Run("storm");

    [Fact]
    public void Planned_operations_fire_no_incident() => Run("quiet");

    /// <summary>
    /// Seeds that once failed among hundreds of thousands. A change of the simulation changes what these seeds do; each
    /// bug also has a scenario of its own.
    /// </summary>
    [Theory]
    [InlineData("advice", 23)]
    [InlineData("advice", 113)]
    [InlineData("protect", 103)]
    [InlineData("protect", 123)]
    [InlineData("protect", 328)]
    [InlineData("quiet", 195148)]
    [InlineData("quiet", 261042)]
    [InlineData("quiet", 320702)]
    [InlineData("quiet", 398329)]
    [InlineData("wild", 94902)]
    [InlineData("wild", 133186)]
    [InlineData("wild", 147950)]
    [InlineData("wild", 212069)]
    [InlineData("wild", 274602)]
    [InlineData("wild", 299897)]
    [InlineData("wild", 305676)]
    [InlineData("wild", 315863)]
    [InlineData("wild", 347780)]
    [InlineData("wild", 368948)]
    [InlineData("storm", 724)]
    [InlineData("storm", 50754)]
    [InlineData("storm", 105914)]
    [InlineData("storm", 111869)]
    [InlineData("storm", 113957)]
    [InlineData("protect", 190)]
    [InlineData("protect", 245)]
    public void Seeds_that_failed_before_violate_no_invariant(string kind, int seed) => Run(kind, seed, 1);

    [Fact]
    public void Simulations_with_the_same_seed_are_identical()
    {
        for (var seed = Seed; seed < Seed + 20; seed++)
        {
            var (one, other) = (new HistoryRecorder(), new HistoryRecorder());
            SimulatedHistory.Wild(seed, one);
            SimulatedHistory.Wild(seed, other);
            Assert.Equal(one.Journal, other.Journal);
            Assert.Equal(one.Scenario, other.Scenario);
        }
    }

    static SimulationBatch Run(string kind) => Run(kind, Seed, Count);

    static SimulationBatch Run(string kind, int seed, int count)
    {
        var histories = SimulationBatch.Of(kind, Path.GetTempPath());
        histories.Run(seed, count, jobs: 2);
        Assert.True(histories.Failures.Count == 0, string.Join('\n', histories.Failures));
        return histories;
    }

    static int Setting(string name, int otherwise) =>
        int.TryParse(Environment.GetEnvironmentVariable(name), CultureInfo.InvariantCulture, out var number)
            ? number
            : otherwise;
}
