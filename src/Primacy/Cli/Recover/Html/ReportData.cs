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
}

internal sealed record ReportTransaction(
    long Id,
    DateTimeOffset? Committed,
    string Fate,
    string? Reason,
    string? DecidedBy,
    IReadOnlyList<string> Notes,
    IReadOnlyList<ReportRow> Rows
);

/// <summary>All values and keys are texts, because JavaScript would round large numbers.</summary>
internal sealed record ReportRow(
    string Table,
    string Change,
    Dictionary<string, string?>? Before,
    Dictionary<string, string?>? After,
    Dictionary<string, string?>? Context,
    IReadOnlyList<ReportKey> Keys,
    IReadOnlyList<ReportParent> Parents
);

internal sealed record ReportKey(string Column, string Old, string New);

internal sealed record ReportParent(
    string Table,
    Dictionary<string, string?>? Values,
    string Column,
    string Key,
    bool IsGuess
);

[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull
)]
[JsonSerializable(typeof(ReportData))]
internal sealed partial class ReportJson : JsonSerializerContext;
