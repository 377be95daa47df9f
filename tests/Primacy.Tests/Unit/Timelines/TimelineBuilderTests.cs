using System.Globalization;
using System.Text;
using Microsoft.Extensions.Time.Testing;
using Primacy.Incidents;
using Primacy.Muting;
using Primacy.Notifications.Muting;
using Primacy.Repair;
using Primacy.Storage;
using Primacy.Timelines;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Timelines;

/// <summary>Timelines built from a real journal.</summary>
public sealed class TimelineBuilderTests : IDisposable
{
    readonly TemporaryDirectory _directory = new();
    readonly FakeTimeProvider _time = new(JournaledSplitBrain.Start);
    readonly SqliteJournal _journal;
    readonly ActiveMutes _book = new(_ => []);

    public TimelineBuilderTests() => _journal = SqliteJournal.Open(_directory.Path, _time);

    public void Dispose()
    {
        _journal.Dispose();
        _directory.Dispose();
    }

    [Fact]
    public async Task Timeline_covers_a_split_from_promotion_to_recovery()
    {
        var night = new JournaledSplitBrain(_journal, _time).WriteAll();

        var story = await TellAsync(night.Key);

        Assert.True(story!.IsOver);
        Golden.Verify("story", Plain(story));
        Golden.Verify("story-markdown", TimelineMarkdown.Of(story));
    }

    [Fact]
    public async Task Rows_are_named_by_the_export_and_not_by_the_text_of_an_operator()
    {
        var night = new JournaledSplitBrain(_journal, _time).WriteAll();
        var export = new AuditEntry(
            _time.GetUtcNow(),
            RepairRun.Automation,
            AuditEntry.RowsAction,
            night.Key,
            "db1: a"
        );
        var veto = export with { Action = "repair.veto", Reason = "The rows are in my head." };

        var story = (await TellAsync(night.Key))! with { Actions = [export, veto] };

        Assert.Equal(("Rows", "db1: a"), Assert.Single(story.Facts(), fact => fact.Name == "Rows"));
    }

    [Fact]
    public async Task Timeline_excludes_the_start_of_the_next_split()
    {
        var night = new JournaledSplitBrain(_journal, _time).WriteAll();
        var alone = Plain((await TellAsync(night.Key))!);
        night.BreakAgain();

        Assert.Equal(2, _journal.Incidents(includeResolved: true, limit: 9).Count);
        Assert.Equal(alone, Plain((await TellAsync(night.Key))!));
    }

    [Fact]
    public async Task Timeline_of_an_open_incident_ends_now_and_survives_a_restart()
    {
        var night = new JournaledSplitBrain(_journal, _time);
        night.BeginSplit();
        _time.Advance(TimeSpan.FromSeconds(45));
        var before = Plain((await TellAsync(night.Key))!);

        _journal.Dispose();
        using var again = SqliteJournal.Open(_directory.Path, _time);
        using var narrator = new TimelineBuilder(again.History, _book, _time);
        var story = await narrator.BuildAsync(night.Key, Policy, TestContext.Current.CancellationToken);

        Assert.False(story!.IsOver);
        Assert.Equal(_time.GetUtcNow(), story.Until);
        Assert.Equal(before, Plain(story));
    }

    [Fact]
    public async Task Repeated_request_returns_the_same_timeline_and_reads_each_observation_once()
    {
        var source = new CountingIncidentHistory(_journal.History);
        using var narrator = new TimelineBuilder(source, _book, _time);
        var night = new JournaledSplitBrain(_journal, _time);
        night.BeginSplit();
        var first = await narrator.BuildAsync(night.Key, Policy, TestContext.Current.CancellationToken);
        var read = source.Visits;
        var again = await narrator.BuildAsync(night.Key, Policy, TestContext.Current.CancellationToken);

        Assert.Equal(Plain(first!), Plain(again!));
        // The last observation is read again, to compare the next one with it.
        Assert.Equal(read + 1, source.Visits);
        night.Flap(50);
        night.EndSplit();
        var end = await narrator.BuildAsync(night.Key, Policy, TestContext.Current.CancellationToken);
        Assert.Equal(Plain((await TellAsync(night.Key))!), Plain(end!));
    }

    [Fact]
    public async Task Change_while_unreachable_is_reported_when_the_member_answers()
    {
        var night = new JournaledSplitBrain(_journal, _time);
        night.BreakOutOfSight();

        var seen = (await TellAsync(night.Key))!.Entries.Select(one => one.Text).Take(2);

        Assert.Equal(
            [
                "db2 is unreachable: it does not respond in time.",
                "db2 responds: it is a primary on timeline 2 at 0/3000180, and was a standby when last seen.",
            ],
            seen
        );
    }

    [Fact]
    public async Task Timeline_contains_silences_with_author_and_reason()
    {
        var night = new JournaledSplitBrain(_journal, _time);
        night.BeginSplit();
        _time.Advance(TimeSpan.FromMinutes(5));
        _book.Replace(
            new Mutes
            {
                Silences =
                [
                    Silence("covers", "cluster", "orders", 10),
                    Silence("other", "cluster", "stock", 10),
                    Silence("long-past", "cluster", "orders", -600),
                ],
            }
        );

        var actions = (await TellAsync(night.Key))!.Entries.Where(one => one.Kind is TimelineEntryKind.OperatorAction);

        Assert.Equal(
            [
                "Silence by bert mutes notifications until 2026-03-01 03:01 UTC: because covers.",
                "Silence by bert ended.",
            ],
            actions.Select(one => one.Text)
        );
    }

    [Fact]
    public async Task Expired_observations_are_listed_as_a_gap()
    {
        var night = new JournaledSplitBrain(_journal, _time).WriteAll();
        _time.Advance(TimeSpan.FromDays(8));
        _journal.Append("stock", ClusterState.Initial.LastKnown, [], []);

        var story = await TellAsync(night.Key);

        Assert.Contains(
            story!.Gaps,
            gap => gap.StartsWith("No observations of the cluster are stored", StringComparison.Ordinal)
        );
        Assert.Contains(story.Entries, one => one.Text.StartsWith("Firing: ", StringComparison.Ordinal));
        Assert.DoesNotContain(story.Entries, one => one.Kind is TimelineEntryKind.Observation);
    }

    [Fact]
    [Trait("Category", "Slow")]
    public async Task Long_timeline_omits_observations_in_the_middle()
    {
        var night = new JournaledSplitBrain(_journal, _time);
        night.BeginSplit();
        for (var second = 41; second < 2_200; second++)
            night.Flap(second);

        var story = await TellAsync(night.Key);

        Assert.Contains(
            story!.Gaps,
            gap => gap.Contains("observations in the middle are omitted", StringComparison.Ordinal)
        );
        Assert.InRange(story.Entries.Count, 20, 100);
        Assert.True(story.Entries[^1].At > JournaledSplitBrain.Start.AddSeconds(2_190));
    }

    [Fact]
    public async Task Manager_that_keeps_timing_out_has_its_first_and_last_entries()
    {
        var night = new JournaledSplitBrain(_journal, _time);
        night.BeginSplit();
        var known = Proofs.Known(JournaledSplitBrain.Start).ManagerReports[0] with { CanHaveQuorum = true };
        for (var second = 41; second <= 152; second++)
        {
            var report = known with { At = JournaledSplitBrain.Start.AddSeconds(second) };
            var failure = report with { Source = "u1, u2, u3", Error = $"at u{second % 3 + 1} did not respond" };
            night.Report(second, second % 2 == 1 ? failure : report);
        }

        var entries = (await TellAsync(night.Key))!.Entries.Where(one => one.At >= known.At.AddSeconds(42)).ToList();
        var failures = (await TellAsync(night.Key))!
            .Entries.Where(one => one.Text.StartsWith("Patroni at u", StringComparison.Ordinal))
            .ToList();

        Assert.InRange(entries.Count, 2, 16);
        Assert.Equal(
            ["Patroni at u3 did not respond.", "Patroni at u2 did not respond."],
            failures.Select(one => one.Text)
        );
        Assert.StartsWith(
            "This happened 56 times until 2026-03-01 03:02:31 UTC.",
            Assert.Single(failures[0].Details),
            StringComparison.Ordinal
        );
        Assert.Contains(
            "reports db2 as primary",
            entries.Last(one => one.Text.StartsWith("Patroni at", StringComparison.Ordinal)).Text,
            StringComparison.Ordinal
        );
    }

    [Theory]
    [InlineData(3, 1, 3)]
    [InlineData(9, 1, 2)]
    [InlineData(9, 11, 9)]
    public void Repetitions_are_joined_unless_they_are_few_or_far_apart(int count, int minutes, int expected)
    {
        var entries = Enumerable
            .Range(0, count)
            .Select(n => new TimelineEntry(JournaledSplitBrain.Start.AddMinutes(n * minutes), default, "db1 is down."));

        Assert.Equal(expected, RepeatedEntries.Join([.. entries]).Count);
    }

    [Fact]
    public async Task Timeline_contains_the_reports_of_hooks_during_its_incident()
    {
        var night = new JournaledSplitBrain(_journal, _time).WriteAll();
        Report(60, "orders", "Commits after the fork on db1: 2.");
        Report(61, "stock", "Commits after the fork on db7: 1.");
        Report(900, "orders", "Commits after the fork on db2: 1.");

        var entries = (await TellAsync(night.Key))!.Entries;

        Assert.Equal(
            "The hook or a rescue reported: Commits after the fork on db1: 2.",
            Assert.Single(entries, one => one.Text.Contains("hook", StringComparison.Ordinal)).Text
        );

        void Report(int second, string cluster, string text) =>
            _journal.Mutes.Save(
                new AuditEntry(
                    JournaledSplitBrain.Start.AddSeconds(second),
                    RepairRun.Automation,
                    AuditEntry.RescueAction,
                    cluster,
                    text
                )
            );
    }

    [Fact]
    public async Task Markdown_escapes_names_of_servers()
    {
        const string Evil =
            "db1|`# <script>alert(1)</script> [x](http://evil/) ![](www.evil.example)\n# \u202ehead\u001b[31m";
        var night = new JournaledSplitBrain(_journal, _time) { First = Evil }.WriteAll();

        var markdown = TimelineMarkdown.Of((await TellAsync(night.Key))!);

        Assert.DoesNotMatch(@"(?<!\\)[<`]", markdown);
        Assert.DoesNotContain("](", markdown, StringComparison.Ordinal);
        Assert.DoesNotContain('\u202e', markdown);
        Assert.DoesNotContain('\u001b', markdown);
        Assert.DoesNotContain("\n# \u202e", markdown, StringComparison.Ordinal);
        Assert.Single(markdown.Split('\n'), line => line.StartsWith("# ", StringComparison.Ordinal));
        Assert.Contains(
            @"db1\|\`\# \<script\>alert(1)\</script\> \[x\]\(http\://evil/) \!\[\]\(www\.evil.example)",
            markdown,
            StringComparison.Ordinal
        );
        // Every row of the table has as many cells as its header.
        Assert.All(
            markdown.Split("## Writes on each side")[1].Split("##")[0].Split('\n').Where(line => line.StartsWith('|')),
            row => Assert.Equal(6, row.Replace("\\|", "", StringComparison.Ordinal).Count(c => c == '|'))
        );
    }

    [Fact]
    public async Task Timeline_of_an_unknown_incident_is_null() => Assert.Null(await TellAsync("orders/none/1"));

    async Task<IncidentTimeline?> TellAsync(string key)
    {
        using var narrator = new TimelineBuilder(_journal.History, _book, _time);
        return await narrator.BuildAsync(key, Policy, TestContext.Current.CancellationToken);
    }

    static Primacy.Analysis.AnalysisPolicy Policy(string cluster) => ClusterPolicy.Default.Analysis;

    static Silence Silence(string id, string label, string value, int second) =>
        new()
        {
            Id = id,
            Matchers = [new Matcher(label, value)],
            StartsAt = JournaledSplitBrain.Start.AddSeconds(second),
            EndsAt = JournaledSplitBrain.Start.AddSeconds(second + 60),
            CreatedBy = "bert",
            Comment = $"because {id}",
            CreatedAt = JournaledSplitBrain.Start,
        };

    static string Plain(IncidentTimeline story)
    {
        var text = new StringBuilder();
        foreach (var moment in story.Entries)
        {
            text.Append(
                CultureInfo.InvariantCulture,
                $"{moment.At:HH:mm:ss} {moment.Kind, -14} {moment.Mark, -8} {moment.Text}\n"
            );
            foreach (var detail in moment.Details)
                text.Append(CultureInfo.InvariantCulture, $"    {detail}\n");
        }
        foreach (var gap in story.Gaps)
            text.Append(CultureInfo.InvariantCulture, $"! {gap}\n");
        return text.ToString();
    }
}

/// <summary>Counts the observations that are read from the real history.</summary>
sealed class CountingIncidentHistory(IIncidentHistory real) : IIncidentHistory
{
    public int Visits { get; private set; }

    public IncidentRecord? FindIncident(string incident) => real.FindIncident(incident);

    public IncidentGroup FindGroup(Incident incident) => real.FindGroup(incident);

    public ObservationRange ReadObservations(
        string cluster,
        DateTimeOffset from,
        DateTimeOffset until,
        Action<ClusterView> visit
    ) =>
        real.ReadObservations(
            cluster,
            from,
            until,
            look =>
            {
                Visits++;
                visit(look);
            }
        );
}
