using System.Text.RegularExpressions;

namespace Primacy.Export.Writing.Released;

/// <summary>
/// Derives the codes of a change of a definition from the words in which a script has described it. These words can no
/// longer change.
/// <code>
/// words                                                      action     object   table
/// truncated table public.orders (transaction 731)            truncated  table    public.orders
/// renamed table public.a to public.b (transaction 731)       renamed    table    public.a
/// altered column paid of public.orders (transaction 731)     altered    column   public.orders
/// created index public.orders_paid                           created    index
/// </code>
/// </summary>
internal static partial class ScriptDdl
{
    public const string Null = @"\N";

    /// <summary>
    /// Completes a line of <see cref="FactKind.Unapplied"/>, which has the words and, since release 0.7, their
    /// transaction. The words are escaped for COPY, and so is the name that is taken from them.
    /// </summary>
    public static string AddCodes(string line)
    {
        var fields = line.Split('\t');
        var found = Description().Match(fields[0]).Groups;
        return string.Join(
            '\t',
            fields[0],
            fields.ElementAtOrDefault(1) ?? Null,
            ValueOf(found["action"]).Replace(' ', '_'),
            ValueOf(found["object"]),
            ValueOf(found["table"]),
            Managed().IsMatch(fields[0])
        );

        static string ValueOf(Group group) => group.Success ? group.Value : Null;
    }

    [GeneratedRegex(
        """
            ^(?<action>truncated[ ]or[ ]rewrote|(?<renamed>renamed)|\w+)[ ]
            (?: (?<object>table)[ ](?<table>.*?)
              | (?<object>column)[ ].*[ ]of[ ](?<table>[^.]*\..*?)
              | (?<object>default[ ]value|constraint|index|sequence|view)[ ].*? )
            (?(renamed)[ ]to[ ].*?)(?:[ ]\(transaction[ ][0-9]+\))?$
            """,
        RegexOptions.IgnorePatternWhitespace
    )]
    private static partial Regex Description();

    [GeneratedRegex(@" _timescaledb_[a-z]+\.|\._hyper_[0-9]+_[0-9]+_chunk")]
    private static partial Regex Managed();
}
