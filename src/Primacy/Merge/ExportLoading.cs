using System.Globalization;
using Primacy.Export.Writing;
using Primacy.Postgres;

namespace Primacy.Merge;

/// <summary>
/// Turns the parts of a <see cref="TransactionFile"/> into the statements that fill Input.sql's tables.
/// </summary>
internal static class ExportLoading
{
    /// <exception cref="InvalidDataException">The file is not complete, or not valid.</exception>
    public static IEnumerable<MergeStatement> Load(string path)
    {
        HashSet<Conversion> conversions = [];
        foreach (var part in TransactionFile.Read(path))
        {
            if (FindConversion(part) is { } conversion && conversions.Add(conversion))
                yield return new(MergeSql.Read(conversion.File));
            yield return new(ToSql(part), (part as LinesPart)?.Lines);
        }
        foreach (var conversion in conversions)
            yield return new($"CALL {conversion.Procedure}()");
    }

    /// <summary>Returns the rest of an old script's conversion, which needs the primary's catalog.</summary>
    static Conversion? FindConversion(FilePart part) =>
        part switch
        {
            TablePart { Assigned: not null } => new("OldScripts", "convert_old_rows"),
            FactsPart { Fact: FactKind.Increments } => new("OldSums", "convert_old_sums"),
            _ => null,
        };

    static string ToSql(FilePart part) =>
        part switch
        {
            SourcePart source => $"INSERT INTO merge_source VALUES ({ListValues(source)}); CALL check_target()",
            TablePart { Assigned: { } assigned } table =>
                $"CALL old_stage({Literals(table.Staged, table.Name)}, {Names(table.Columns, table.Key, assigned)})",
            TablePart table =>
                $"CALL stage({Literals(table.Staged, table.Name)}, {table.Oid}, {Names(table.Columns, table.Key)})",
            RowsPart rows => Copy(rows.Staged, rows.Columns),
            FactsPart facts => Copy(FactKinds.TableOf(facts.Fact), facts.Columns),
            _ => throw new ArgumentOutOfRangeException(nameof(part)),
        };

    static string ListValues(SourcePart source) =>
        Literals(
            source.Database,
            source.Side,
            source.System,
            source.Started.ToString("O", CultureInfo.InvariantCulture),
            source.Timeline,
            source.FirstTransaction?.ToString(CultureInfo.InvariantCulture)
        ) + $", {SqlText.ArrayOf(source.Added, "text")}";

    static string Copy(string table, string[] columns) =>
        $"COPY {table} ({string.Join(", ", columns.Select(SqlText.QuoteIdentifier))}) FROM STDIN";

    static string Literals(params string?[] values) => string.Join(", ", values.Select(SqlText.QuoteLiteral));

    static string Names(params string[][] lists) =>
        string.Join(", ", lists.Select(one => SqlText.ArrayOf(one, "name")));

    /// <param name="File">The SQL that defines it.</param>
    /// <param name="Procedure">Runs it, after all parts are loaded.</param>
    sealed record Conversion(string File, string Procedure);
}
