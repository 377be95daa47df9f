using Microsoft.Extensions.Logging.Abstractions;
using Primacy.Export.RowComparison;
using Primacy.Repair;
using Primacy.Saving.Copies;
using Primacy.Saving.Exporting;
using Primacy.Storage;
using Primacy.Tests.Storage;
using Xunit;

namespace Primacy.Tests.Repair;

public sealed class DivergenceHistoryTests : IDisposable
{
    const string Incident = "orders/multiple-primaries/0";

    readonly TemporaryDirectory _directory = new();
    readonly SqliteJournal _journal;
    readonly DivergenceHistory _history;
    int _readings;

    public DivergenceHistoryTests()
    {
        _journal = SqliteJournal.Open(_directory.Path, TimeProvider.System);
        _history = Restart();
    }

    public void Dispose()
    {
        _journal.Dispose();
        _directory.Dispose();
    }

    [Fact]
    public void Save_MoreCommits_ReplacesReport()
    {
        _history.Save(Report("a", 5));
        var later = Report("a", 6);
        _history.Save(later);

        Assert.Equal(later.Sides, _journal.Divergences.Find(Incident)!.Sides);
        Assert.Empty(_history.FindOthers(later)!);
    }

    [Theory]
    [InlineData("standby-of-a", 5)]
    [InlineData("a", 0)]
    public void Save_SideFailedOrRewound_KeepsBothReports(string instance, int commits)
    {
        var (first, later) = (Report("a", 5), Report(instance, commits));
        _history.Save(first);
        _history.Save(later);

        Assert.Equal(first.Sides, _journal.Divergences.Find(Incident)!.Sides);
        Assert.Equal([Incident], _history.FindOthers(later));
        Assert.Equal([$"{Incident}/2"], _history.FindOthers(first));
        Assert.Equal(later.Sides, Restart().GetLatest("orders", Incident)!.Sides);
    }

    [Fact]
    public void Save_EverFewerCommits_KeepsFourReports()
    {
        for (var commits = 9; commits > 0; commits--)
            _history.Save(Report("a", commits));

        Assert.Equal(
            [1, 7, 8, 9],
            _history.FindOthers(Report("a", 0))!.Select(key => _journal.Divergences.Find(key)!.Sides[0].Commits)
        );
    }

    [Fact]
    public void Save_SameCommitsWithMoreGapsAfterRestart_KeepsFormerReport()
    {
        _history.Save(Report("a", 5, "c is down."));
        Restart().Save(Report("a", 5, "The database is closed.", "c is down."));

        Assert.Equal(["c is down."], _journal.Divergences.Find(Incident)!.NotCovered);
    }

    [Fact]
    public void Save_SideReturnsWithGaps_KeepsCompleteReport()
    {
        _history.Save(Report("a", 5));
        _history.Save(Report("standby-of-a", 4, "a is down."));
        _history.Save(Report("a", 5, "The database is closed."));

        Assert.True(_journal.Divergences.Find(Incident)!.Complete);
    }

    [Theory]
    [InlineData(5)]
    [InlineData(6)]
    public void Save_OtherGaps_MovesFormerReportAside(int commits)
    {
        _history.Save(Report("a", 5, "c is down."));
        _history.Save(Report("a", commits, "The database is closed."));

        Assert.Equal(["The database is closed."], _journal.Divergences.Find(Incident)!.NotCovered);
        Assert.Equal(["c is down."], _journal.Divergences.Find($"{Incident}/2")!.NotCovered);
    }

    [Fact]
    public void Save_SameGapInOtherWordsAfterRestart_ReplacesFormerReport()
    {
        _history.Save(Report("a", 5, "c is down."));
        Restart().Save(Report("a", 6, "c does not respond."));

        Assert.Equal(["c does not respond."], _journal.Divergences.Find(Incident)!.NotCovered);
        Assert.Null(_journal.Divergences.Find($"{Incident}/2"));
    }

    [Fact]
    public void FindOthers_LeavesOutOtherClusters()
    {
        _history.Save(Report("a", 5));
        Assert.Empty(_history.FindOthers(Report("a", 5) with { Cluster = "stock" })!);
    }

    DivergenceHistory Restart() => new(_journal.Divergences, NullLogger<DivergenceHistory>.Instance);

    RowComparisonReport Report(string instance, int commits, params string[] gaps) =>
        new()
        {
            Cluster = "orders",
            Incident = Incident,
            At = TestIncidents.Start.AddSeconds(++_readings),
            Complete = gaps.Length == 0,
            Sides = [new(instance, "0/100", "0/200", commits), new("b", "0/100", "0/200", 1)],
            Tables = [],
            Sequences = [],
            NotCovered = gaps,
            Gaps = [.. gaps.Select(text => new Gap(GapKind.UnreadServer, text.Split(' ')[0], text))],
        };
}
