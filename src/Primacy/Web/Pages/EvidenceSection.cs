using Primacy.Explaining;
using Primacy.Web.Api;

namespace Primacy.Web.Pages;

/// <summary>The evidence, as much as fits on a page.</summary>
/// <param name="Verdict">The verdict; groups keep their expanded state as long as it stays the same.</param>
/// <param name="Groups">Conclusions, observations and missing evidence.</param>
/// <param name="OmittedCount">The number of statements that do not fit.</param>
internal sealed record EvidenceSection(string Verdict, IReadOnlyList<EvidenceGroup> Groups, int OmittedCount)
{
    const int CharactersMax = 16_000;

    /// <summary>Markup characters of one statement.</summary>
    const int Overhead = 120;

    public static EvidenceSection Create(string verdict, IReadOnlyList<EvidenceGroup> parts)
    {
        var (room, left) = (CharactersMax, 0);
        var fitting = parts.Select(part => part with { Nodes = Fit(part.Nodes) }).ToArray();
        return new EvidenceSection(verdict, fitting, left);

        EvidenceNode[] Fit(IReadOnlyList<EvidenceNode> nodes)
        {
            var kept = new List<EvidenceNode>();
            foreach (var node in nodes)
            {
                var text = PageText.Sentence(node.Text);
                room -= text.Length + Overhead;
                if (room < 0)
                    left++;
                else
                    kept.Add(node with { Text = text, Below = Fit(node.Below) });
            }
            return [.. kept];
        }
    }
}

/// <summary>A statement with its supporting statements, which can be expanded.</summary>
/// <param name="Key">The position in the tree; the page's script restores the expanded state by it.</param>
/// <param name="Tone">plain, good, doubtful or grave.</param>
internal sealed record EvidenceNode(string Key, string Text, string Tone, IReadOnlyList<EvidenceNode> Below)
{
    /// <summary>Critical conclusions are expanded at first: they are what the reader looks for.</summary>
    public bool IsOpen => Tone == "grave" && Key.StartsWith("follows", StringComparison.Ordinal);

    public static IReadOnlyList<EvidenceNode> Of(string key, EquatableArray<ExplanationNode> statements) =>
        [.. statements.Select((statement, i) => Of($"{key}-{i}", statement))];

    static EvidenceNode Of(string key, ExplanationNode statement) =>
        new(key, statement.Text, statement.Mark.Word, Of(key, statement.Children));
}

/// <summary>A group of the evidence.</summary>
internal sealed record EvidenceGroup(string Key, string Title, IReadOnlyList<EvidenceNode> Nodes, bool IsOpen)
{
    /// <summary>Returns conclusions first and expanded; observations are long and only needed to verify them.</summary>
    public static IReadOnlyList<EvidenceGroup> Of(Explanation explanation) =>
        [
            new("follows", "Conclusions", EvidenceNode.Of("follows", explanation.Findings), IsOpen: true),
            new("seen", "Observations", EvidenceNode.Of("seen", explanation.Observations), IsOpen: false),
            .. explanation.Missing.Count == 0 ? [] : (EvidenceGroup[])[Missing(explanation)],
        ];

    static EvidenceGroup Missing(Explanation explanation) =>
        new("missing", "Missing evidence", EvidenceNode.Of("missing", explanation.Missing), IsOpen: true);
}
