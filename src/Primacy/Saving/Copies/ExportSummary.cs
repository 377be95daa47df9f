using System.Text.Json;
using System.Text.Json.Serialization;
using Primacy.Export.RowComparison;
using Primacy.Export.Writing;
using Primacy.Files;
using Primacy.Losses;
using Primacy.Topology;
using Primacy.Wal;

namespace Primacy.Saving.Copies;

/// <summary>Describes a saved export in a file next to its rows. Some of earlier releases have none.</summary>
/// <param name="At">The time up to which it has the commits.</param>
/// <param name="Gaps">What it lacks, one sentence each.</param>
internal sealed record ExportSummary(DateTimeOffset At, SavedSide[] Sides, string[] Gaps)
{
    public const string FileName = "saved.json";

    /// <summary>True once the kept primary has its transactions.</summary>
    public bool Merged { get; init; }

    /// <summary>The key of the incident during which the service has exported all sides; otherwise null.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public string? Incident { get; init; }

    /// <summary>The codes of <see cref="Gaps"/>; null if there are none, and up to version 0.4.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public SavedGap[]? GapCodes { get; init; }

    /// <param name="view">Has the timelines of the sides; null if they are not members.</param>
    public static ExportSummary Of(DataDivergence export, ClusterView? view = null)
    {
        var summary = Of(RowComparisonReport.From("", null, export), view);
        return summary with { Sides = [.. summary.Sides.Select(one => one.With(export).Without(SavedSide.Omitted))] };
    }

    public static ExportSummary Of(RowComparisonReport report, ClusterView? view) =>
        new ExportSummary(
            report.At,
            [.. report.Sides.Select(side => SavedSide.Of(report, side).WithTimeline(view))],
            []
        ).WithGaps(report.Gaps);

    public ExportSummary WithGaps(EquatableArray<Gap> gaps) =>
        this with
        {
            Gaps = [.. Gap.Describe(gaps)],
            GapCodes = SavedGap.From(gaps),
        };

    public EquatableArray<Gap> ListGaps() => SavedGap.Read(GapCodes, Gaps);

    public static bool Exists(string directory) => File.Exists(Path.Combine(directory, FileName));

    /// <summary>
    /// Returns a copy for each side. A reading that has failed does not show that there is no commit.
    /// </summary>
    public IEnumerable<SavedCopy> ToCopies(string directory, EquatableArray<TablePattern> bookkeeping) =>
        from side in Sides.Select(one => one.Without([.. bookkeeping, .. SavedSide.Omitted]))
        select new SavedCopy(CopyKind.Export, new(side.Instance), directory, Lsn.Parse(side.Fork))
        {
            Timeline = side.Timeline is { } timeline ? new(timeline) : null,
            IsOfStandby = side.Standby,
            To = side is { To: { } to } and ({ Commits: > 0 } or { Databases: not null } or { Prepared: not null })
                ? Lsn.Parse(to)
                : null,
            Commits = side.Commits,
            Applicable = side.Applicable,
            Period = side.Period,
            MayHaveOptions = side is { WorkWithoutRows: true, OnlyRows: false },
            HasOnlyMergesOfRival = side.OnlyMergesOfRival,
            RulesOutClients =
                side is { Commits: 0, Applicable: 0, Databases: [], OnlyRows: true, WorkWithoutRows: false },
            Bookkeeping = side.Commits > 0 ? side.Bookkeeping : 0,
            Tables = [.. side.Tables],
            Databases = [.. side.Databases ?? []],
            Prepared = [.. side.Prepared ?? []],
            Gaps = ListGaps(),
            At = At,
            IsShared = Sides.Length > 1,
            IsMerged = Merged,
        };

    /// <summary>Returns the summary in a directory; null if it is missing or broken.</summary>
    public static ExportSummary? Read(string directory)
    {
        try
        {
            return Parse(File.ReadAllBytes(Path.Combine(directory, FileName)));
        }
        catch (Exception fault) when (fault is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }

    /// <summary>Returns null if the content is not a summary.</summary>
    public static ExportSummary? Parse(byte[] content)
    {
        try
        {
            var summary = JsonSerializer.Deserialize(content, BranchJson.Default.ExportSummary);
            return summary is { Sides: not null, Gaps: not null } && summary.Sides.All(SavedSide.IsValid)
                ? summary
                : null;
        }
        catch (JsonException)
        {
            return null;
        }
    }

    /// <summary>Adds what the files in a directory can apply. One may only advance sequences.</summary>
    public ExportSummary WithApplicable(string directory) =>
        this with
        {
            Sides =
            [
                .. from side in Sides
                let paths = CopyCatalog.ListTransactionFiles(directory, side.Instance)
                select side with
                {
                    Applicable = paths.Sum(TransactionFile.CountApplicable),
                    Period = CommitPeriod.Covering(
                        paths.SelectMany(TransactionFile.ReadCommitTimes).Select(at => new CommitPeriod(at, at))
                    ),
                    Bookkeeping = side.CountBookkeeping(paths),
                    OnlyMergesOfRival =
                        paths.Any() && paths.All(file => TransactionFile.HasOnlyMergesOf(file, side.Fork)),
                    Databases = side
                        .Databases?.Union(paths.Select(file => TransactionFile.ReadSource(file).Database))
                        .ToArray(),
                },
            ],
        };

    public void Write(string directory) =>
        DurableFile.Write(
            Path.Combine(directory, FileName),
            JsonSerializer.SerializeToUtf8Bytes(this, BranchJson.Default.ExportSummary)
        );
}

/// <summary>The transactions of one server in an export.</summary>
internal sealed record SavedSide(string Instance, string Fork, long Commits, LostTable[] Tables)
{
    /// <summary>The tables of repmgr and the logs of job schedulers, which are not merged.</summary>
    public static EquatableArray<TablePattern> Omitted { get; } = [new(null, "repmgr", null), .. JobLogs.Tables];

    /// <summary>The databases in which it changed anything; null unless all are known.</summary>
    public string[]? Databases { get; init; }

    /// <summary>The position up to which its WAL was read; null before version 0.4.</summary>
    public string? To { get; init; }

    /// <summary>The timeline of its branch; null if unknown.</summary>
    public uint? Timeline { get; init; }

    /// <inheritdoc cref="SavedCopy.Applicable"/>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public long? Applicable { get; init; }

    /// <inheritdoc cref="LossCount.Period"/>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public CommitPeriod? Period { get; init; }

    /// <summary>True if the server was a standby.</summary>
    public bool Standby { get; init; }

    /// <summary>True if it has changed nothing but sequences and the rows of <see cref="Tables"/>.</summary>
    public bool OnlyRows { get; init; }

    /// <inheritdoc cref="DivergedSide.HasWorkWithoutRows"/>
    /// <remarks>Null if it is unknown: version 0.5 has not stored it, and 0.6 only if it was true.</remarks>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public bool? WorkWithoutRows { get; init; }

    /// <inheritdoc cref="LossCount.Bookkeeping"/>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public long Bookkeeping { get; init; }

    /// <inheritdoc cref="SavedCopy.HasOnlyMergesOfRival"/>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool OnlyMergesOfRival { get; init; }

    /// <inheritdoc cref="DivergedSide.Prepared"/>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public string[]? Prepared { get; init; }

    /// <summary>True if tables were left out of <see cref="Tables"/>. It is not stored.</summary>
    bool HasOmittedTables { get; init; }

    /// <summary>A complete export has every transaction that has changed a row of a client.</summary>
    public long CountBookkeeping(IEnumerable<string> paths) =>
        HasOmittedTables && OnlyRows && paths.SelectMany(TransactionFile.ReadCommits).Count() is > 0 and var listed
            ? Math.Max(0, Commits - listed)
            : Bookkeeping;

    public static bool IsValid(SavedSide? side) =>
        side is { Instance: not null, Tables: not null }
        && Lsn.TryParse(side.Fork, out _)
        && Lsn.TryParse(side.To ?? side.Fork, out _);

    public static SavedSide Of(RowComparisonReport report, DivergedSideReport side)
    {
        var changes =
            from table in report.Tables
            from own in table.Sides
            where own.Instance == side.Instance
            let rows = new LostTable(
                table.Database,
                $"{table.Schema}.{table.Table}",
                own.Inserted,
                own.Updated,
                own.Deleted
            )
            select (Rows: rows, HasRows: own.Inserted + own.Updated + own.Deleted > 0, own.Change);
        var databases = changes
            .Where(table => table.HasRows || table.Change is not null)
            .Where(table => !Omitted.Any(one => one.Matches(table.Rows.Database, table.Rows.Name)))
            .Select(table => table.Rows.Database)
            .Union(
                (report.Definitions ?? [])
                    .Where(one => one.Instance == side.Instance)
                    .Select(one => one.Database)
                    .OfType<string>()
            );
        return new(
            side.Instance,
            side.Fork,
            side.Commits,
            [.. changes.Where(one => one.HasRows).Select(one => one.Rows)]
        )
        {
            Databases = report.Complete ? [.. databases] : null,
            To = side.To,
            Prepared = side.Prepared is [] ? null : [.. side.Prepared],
            WorkWithoutRows = side.HasWorkWithoutRows,
            OnlyRows =
                report.Complete
                && changes.All(table => table.Change is null)
                && (report.Definitions ?? []).All(one => one.Instance != side.Instance),
        };
    }

    /// <summary>Leaves out tables. A side that has changed nothing else has no commit of a client.</summary>
    public SavedSide Without(EquatableArray<TablePattern> bookkeeping)
    {
        var tables = Array.FindAll(Tables, table => !bookkeeping.Any(one => one.Matches(table.Database, table.Name)));
        return this with
        {
            Tables = tables,
            HasOmittedTables = tables.Length < Tables.Length,
            Commits = OnlyRows && WorkWithoutRows is not true && Tables.Length > 0 && tables is [] ? 0 : Commits,
        };
    }

    /// <summary>Adds the changes that no merge applies. Only they show the definitions in a recording.</summary>
    public SavedSide With(DataDivergence export)
    {
        var unapplied = export.Unapplied.Where(one => one.Instance.Name == Instance).ToArray();
        return this with
        {
            OnlyRows = OnlyRows && unapplied is [],
            Databases = Databases?.Union(unapplied.Select(one => one.Database).OfType<string>()).ToArray(),
        };
    }

    public SavedSide WithTimeline(ClusterView? view)
    {
        if (view?[new(Instance)] is not { } member)
            return this;
        var isStandby = member.LastKnown?.Role is ServerRole.Standby;
        var diverged = view.DivergedMembers.FirstOrDefault(one => isStandby && one.Instance == member.Id);
        return this with
        {
            Timeline = (diverged?.Timeline ?? member.KnownTimeline)?.Value,
            Standby = diverged is not null,
        };
    }
}
