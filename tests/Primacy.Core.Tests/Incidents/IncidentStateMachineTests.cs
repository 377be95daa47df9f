using Primacy.Analysis;
using Xunit;

namespace Primacy.Incidents;

/// <summary>The state machine: every phase with every detection, before and after its duration.</summary>
public sealed class IncidentStateMachineTests
{
    static readonly DateTimeOffset Noon = new(2026, 1, 1, 12, 0, 0, TimeSpan.Zero);

    static readonly IncidentPolicy Policy = new()
    {
        ForOverrides = [new VerdictDuration(VerdictCode.NoPrimary, TimeSpan.FromSeconds(10))],
        KeepFiringFor = TimeSpan.FromSeconds(5),
    };

    static readonly Verdict Verdict = new() { Code = VerdictCode.NoPrimary, Summary = "none" };

    [Fact]
    public void Cause_that_shows_after_the_alert_is_notified()
    {
        var bare = Verdict with { Summary = "No reachable member accepts writes." };
        var caused = new Detection.Present(bare with { Causes = [new(CauseCode.PromotionWithheld)] });

        var (next, kind) = IncidentStateMachine.Step(
            Current("firing")! with
            {
                Verdict = bare,
            },
            "orders",
            caused,
            TimeSpan.Zero,
            Noon,
            Policy
        );

        Assert.Equal(IncidentEventKind.Changed, kind);
        Assert.Equal(caused.Verdict, next!.Verdict);
    }

    [Theory]
    [InlineData("none", "present", 0, "Pending", "Opened")]
    [InlineData("none", "absent", 0, null, null)]
    [InlineData("none", "undetermined", 0, null, null)]
    [InlineData("pending", "present", 9, "Pending", null)]
    [InlineData("pending", "present", 10, "Firing", "Fired")]
    [InlineData("pending", "present", -3600, "Pending", null)]
    [InlineData("pending", "absent", 1, "Resolved", "Withdrawn")]
    [InlineData("pending", "absent", 60, "Resolved", "Withdrawn")]
    [InlineData("pending", "undetermined", 1, "Pending", null)]
    [InlineData("pending", "undetermined", 60, "Pending", null)]
    [InlineData("firing", "present", 60, "Firing", null)]
    [InlineData("firing", "absent", 4, "Firing", null)]
    [InlineData("firing", "absent", 5, "Resolved", "Resolved")]
    [InlineData("firing", "absent", -3600, "Firing", null)]
    [InlineData("firing", "undetermined", 3600, "Firing", null)]
    public void Detection_changes_the_phase(
        string phase,
        string detection,
        int afterSeconds,
        string? next,
        string? eventKind
    )
    {
        var (incident, kind) = IncidentStateMachine.Step(
            Current(phase),
            "orders",
            Seen(detection),
            TimeSpan.FromSeconds(Math.Max(0, afterSeconds)),
            Noon.AddSeconds(afterSeconds),
            Policy
        );
        Assert.Equal(next, incident?.Phase.ToString());
        Assert.Equal(eventKind, kind?.ToString());
    }

    [Theory]
    [InlineData(nameof(VerdictCode.NoPrimary), 59, "Firing")]
    [InlineData(nameof(VerdictCode.NoPrimary), 60, "Resolved")]
    [InlineData(nameof(VerdictCode.Blind), 5, "Resolved")]
    public void Keep_firing_duration_depends_on_the_code(string code, int seconds, string phase)
    {
        var policy = Policy with
        {
            KeepFiringForOverrides = [new VerdictDuration(VerdictCode.NoPrimary, TimeSpan.FromMinutes(1))],
        };
        var (incident, _) = IncidentStateMachine.Step(
            Current("firing")! with
            {
                Verdict = Verdict with { Code = Enum.Parse<VerdictCode>(code) },
            },
            "orders",
            Seen("absent"),
            TimeSpan.FromSeconds(seconds),
            Noon.AddSeconds(seconds),
            policy
        );
        Assert.Equal(phase, incident?.Phase.ToString());
    }

    [Fact]
    public void Undetermined_result_restarts_resolving()
    {
        var (incident, _) = IncidentStateMachine.Step(
            Current("firing"),
            "orders",
            Seen("undetermined"),
            TimeSpan.FromSeconds(60),
            Noon.AddSeconds(60),
            Policy
        );
        Assert.Equal(Noon.AddSeconds(60), incident!.LastSeen);
    }

    /// <summary>Each letter is a second: the outage is present, absent or undetermined, or Primacy is down.</summary>
    [Theory]
    [InlineData("pppppppppppppppp", 15)]
    [InlineData("ppppppppppppaaaapppp", 15)]
    [InlineData("ppppuuuuuupppppppppppp", 15)]
    [InlineData("pppppppppppp--------------------ppppp", 15)]
    public void Resolution_counts_only_the_time_in_which_the_outage_was_seen(string polls, int seconds)
    {
        Incident? incident = null;
        var before = '-';
        foreach (var (second, poll) in $"{polls}aaaaa".Index())
        {
            var seen = Seen(
                poll switch
                {
                    'p' => "present",
                    'a' => "absent",
                    _ => "undetermined",
                }
            );
            var observed = TimeSpan.FromSeconds(before is '-' ? 0 : 1);
            if (poll is not '-')
                incident = IncidentStateMachine
                    .Step(incident, "orders", seen, observed, Noon.AddSeconds(second), Policy)
                    .Next;
            before = poll;
        }

        Assert.Contains($"Writes failed for at least {seconds} s", Resolution.Describe(incident!, "db1"));
    }

    [Fact]
    public void Key_contains_cluster_code_and_time()
    {
        var (incident, _) = IncidentStateMachine.Step(
            null,
            "orders",
            Seen("present"),
            default,
            Noon.AddMilliseconds(7),
            Policy
        );
        Assert.Equal("orders/no-primary/20260101T120000.007Z", incident!.Key);
    }

    [Fact]
    public void Zero_duration_fires_immediately()
    {
        var verdict = Verdict with { Code = VerdictCode.MultiplePrimaries };
        var (incident, kind) = IncidentStateMachine.Step(
            null,
            "orders",
            new Detection.Present(verdict),
            TimeSpan.Zero,
            Noon,
            Policy
        );
        Assert.Equal((IncidentPhase.Firing, IncidentEventKind.Fired, Noon), (incident!.Phase, kind, incident.FiredAt));
    }

    [Fact]
    public void Configured_durations_replace_the_defaults()
    {
        Assert.Equal(TimeSpan.FromSeconds(10), Policy.For(VerdictCode.NoPrimary));
        Assert.Equal(TimeSpan.FromSeconds(30), Policy.For(VerdictCode.ReplicationBroken));
        Assert.Null(Policy.For(VerdictCode.Healthy));
        Assert.Null(Policy.For(VerdictCode.SwitchoverInProgress));
    }

    [Theory]
    [InlineData("NoPrimary", 1, 59, false)]
    [InlineData("NoPrimary", 1, 60, true)]
    [InlineData("NoPrimary", 0, 10, true)]
    [InlineData("ManagerDisagrees", 1, 59, false)]
    [InlineData("ReplicationBroken", 1, 59, false)]
    [InlineData("Blind", 1, 59, false)]
    [InlineData("IsolatedPrimarySuspected", 1, 5, true)]
    [InlineData("MultiplePrimaries", 1, 0, true)]
    public void Planned_restart_delays_only_its_own_effects(string code, int endsAfter, int seconds, bool fires)
    {
        var (_, kind) = IncidentStateMachine.Step(
            Current("pending"),
            "orders",
            new Detection.Present(Verdict with { Code = Enum.Parse<VerdictCode>(code) }),
            TimeSpan.FromSeconds(seconds),
            Noon.AddSeconds(seconds),
            new() { RestartsUntil = Noon.AddSeconds(endsAfter) }
        );
        Assert.Equal(fires, kind is IncidentEventKind.Fired);
    }

    [Fact]
    public void Planned_restart_keeps_a_configured_duration()
    {
        var policy = Policy with { RestartsUntil = Noon.AddMinutes(1) };
        Assert.Equal(TimeSpan.FromSeconds(10), policy.ForIncident(Current("pending")!));
    }

    static Incident? Current(string phase) =>
        phase == "none"
            ? null
            : new Incident
            {
                Key = "orders/no-primary/20260101T120000.000Z",
                Cluster = "orders",
                Verdict = Verdict,
                Phase = phase == "pending" ? IncidentPhase.Pending : IncidentPhase.Firing,
                Since = Noon,
                LastSeen = Noon,
            };

    static Detection Seen(string detection) =>
        detection switch
        {
            "present" => new Detection.Present(Verdict),
            "absent" => Detection.None,
            _ => new Detection.Undetermined("cannot be seen"),
        };
}
