using System.Text.Json.Serialization;
using Primacy.Merge.Review;

namespace Primacy.Cli.Recover.Html;

/// <summary>The input of the report's script. Assets/data.js has the same types.</summary>
/// <param name="Command">The command that takes the file of decisions, without that option.</param>
internal sealed record ReportData(
    string Name,
    string Command,
    string Created,
    ReportChart Chart,
    IReadOnlyList<ReportDatabase> Databases
);

/// <summary>The numbers of all transactions by fate, including those for which the file has no room.</summary>
/// <param name="Bars">The numbers in equal periods from the first commit to the last.</param>
internal sealed record ReportChart(
    DateTimeOffset? First,
    DateTimeOffset? Last,
    Dictionary<string, int> Totals,
    IReadOnlyList<Dictionary<string, int>> Bars
);

/// <summary>One loss in one database.</summary>
/// <param name="Heading">Its line in a file of decisions.</param>
/// <param name="Lines">What that file must contain besides the reader's choices.</param>
internal sealed record ReportDatabase(string Name, string Heading, IReadOnlyList<string> Lines)
{
    public List<ReportTransaction> Transactions { get; } = [];

    public List<ReviewCase> Cases { get; } = [];

    /// <summary>Each row that others refer to stands here once.</summary>
    public List<ReportParent> Parents { get; } = [];
}

internal sealed record ReportTransaction(
    long Id,
    DateTimeOffset? Committed,
    string Fate,
    string? Reason,
    string? DecidedBy,
    IReadOnlyList<string> Notes,
    IReadOnlyList<ReportRow> Rows,
    int RowCount
);

/// <summary>All values and keys are texts, because JavaScript would round large numbers.</summary>
/// <param name="Now">The values that differ in the database; null unless the row is back, and was found.</param>
/// <param name="IsGone">True if the row came back, and no longer exists.</param>
internal sealed record ReportRow(
    string Number,
    string Table,
    string Change,
    Dictionary<string, string?>? Before,
    Dictionary<string, string?>? After,
    Dictionary<string, string?>? Context,
    Dictionary<string, string?>? Now,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)] bool IsGone,
    IReadOnlyList<ReportKey> Keys,
    IReadOnlyList<ReportReference> Parents
);

internal sealed record ReportKey(string Column, string Old, string New);

/// <param name="Place">The place of the row in <see cref="ReportDatabase.Parents"/>.</param>
internal sealed record ReportReference(int Place, string Column, string Key, bool IsGuess);

internal sealed record ReportParent(
    string Table,
    IReadOnlyList<Dictionary<string, string?>?> Versions,
    IReadOnlyList<ReportReference> Parents
);

[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull
)]
[JsonSerializable(typeof(ReportData))]
internal sealed partial class ReportJson : JsonSerializerContext;
