using System.Globalization;
using Primacy.Export.Writing;
using Primacy.Saving.Copies;

namespace Primacy.Merge.Decisions;

/// <summary>A transaction of a saved copy, as a decision names it.</summary>
/// <param name="Time">Empty if the export lacks it.</param>
internal sealed record LostCommit(string Database, long Id, string Time)
{
    /// <summary>Returns none for an unreadable export, whose merge reports the error.</summary>
    public static LostCommit[] ReadAll(ExportedDatabase exported) => Read(exported, TransactionFile.ReadCommits);

    /// <inheritdoc cref="TransactionFile.ReadChangedOriginals"/>
    public static LostCommit[] ReadChangedOriginals(ExportedDatabase exported) =>
        Read(exported, TransactionFile.ReadChangedOriginals);

    static LostCommit[] Read(ExportedDatabase exported, Func<string, IEnumerable<string>> read)
    {
        try
        {
            return
            [
                .. from commit in read(exported.Path)
                let words = commit.Split(' ', 2)
                select new LostCommit(
                    exported.Database,
                    long.Parse(words[0], CultureInfo.InvariantCulture),
                    ToTime(words[1])
                ),
            ];
        }
        catch (Exception fault) when (fault is InvalidDataException or FormatException)
        {
            return [];
        }
    }

    static string ToTime(string committed) =>
        DateTimeOffset.TryParse(committed, CultureInfo.InvariantCulture, DateTimeStyles.AssumeUniversal, out var time)
            ? TransactionDecision.FormatTime(time)
            : "";
}
