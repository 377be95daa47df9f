namespace Primacy.Merge.Decisions;

/// <summary>The first word of a decision. docs/reference/recover.md has the meaning of each.</summary>
internal enum Verb
{
    Reference,
    Plain,
    Sequence,
    Add,
    Sum,
    Ignore,
    Signed,
    NoLimit,
    Later,
    Decline,
    Greatest,
    Kept,
    Loser,
    Repeated,
    Independent,
    Overwrite,
    Interim,
    Verbatim,
    Consumer,
    Into,
    Omit,
    Migrations,
    Review,
    Skip,
    Same,
    Wait,
    Distinct,
    Redone,
    Unrelated,
}

/// <summary>The kind of the names that follow a verb. Transactions are named as "ID... at TIME".</summary>
internal enum Subject
{
    Column,
    Table,
    TableOrColumn,
    Slot,
    Transaction,
}

/// <summary>The words that follow the names of a decision, in this order. Those in brackets are optional.</summary>
[Flags]
internal enum Clauses
{
    None = 0,

    /// <summary>The name of a key or a sequence.</summary>
    Parent = 1 << 0,

    /// <summary>[when COLUMN = VALUE] [after PREFIX], in any order.</summary>
    Scope = 1 << 1,

    /// <summary>[otherwise]</summary>
    Otherwise = 1 << 2,

    /// <summary>[at FORK]</summary>
    Fork = 1 << 3,

    /// <summary>+|- CHILD.AMOUNT|1 where CHILD.LINK = TABLE.KEY, after a single name.</summary>
    Term = 1 << 4,

    /// <summary>by SECONDS, after a single name.</summary>
    Seconds = 1 << 5,

    /// <summary>['TWINS'], the JSON that Twins.sql describes.</summary>
    Twins = 1 << 6,

    /// <summary>'FACTS', the JSON that Reviews.sql describes. Such a line also has a choice before its IDs.</summary>
    Facts = 1 << 7,
}

/// <summary>The grammar of one verb.</summary>
/// <param name="IsChoice">True if the reader of a report can choose it for a case.</param>
internal readonly record struct VerbSyntax(Subject Subject, Clauses Clauses = Clauses.None, bool IsChoice = false);

/// <summary>The grammar of all decisions.</summary>
internal static class Verbs
{
    static readonly Dictionary<Verb, VerbSyntax> Table = new()
    {
        [Verb.Reference] = new(Subject.Column, Clauses.Parent | Clauses.Scope),
        [Verb.Plain] = new(Subject.Column, Clauses.Scope),
        [Verb.Sequence] = new(Subject.Column, Clauses.Parent),
        [Verb.Add] = new(Subject.Column, Clauses.Otherwise, IsChoice: true),
        [Verb.Sum] = new(Subject.Column, Clauses.Term),
        [Verb.Ignore] = new(Subject.TableOrColumn, Clauses.Fork, IsChoice: true),
        [Verb.Signed] = new(Subject.Column),
        [Verb.NoLimit] = new(Subject.Column),
        [Verb.Later] = new(Subject.Column, Clauses.Seconds),
        [Verb.Decline] = new(Subject.TableOrColumn),
        [Verb.Greatest] = new(Subject.Column, Clauses.Otherwise | Clauses.Fork),
        [Verb.Kept] = new(Subject.Column, Clauses.Otherwise | Clauses.Fork, IsChoice: true),
        [Verb.Loser] = new(Subject.Column, Clauses.Otherwise | Clauses.Fork, IsChoice: true),
        [Verb.Repeated] = new(Subject.TableOrColumn, Clauses.Fork),
        [Verb.Independent] = new(Subject.TableOrColumn, Clauses.Fork),
        [Verb.Overwrite] = new(Subject.Column),
        [Verb.Interim] = new(Subject.TableOrColumn, Clauses.Fork),
        [Verb.Verbatim] = new(Subject.TableOrColumn, Clauses.Fork),
        [Verb.Consumer] = new(Subject.Slot, Clauses.Fork),
        [Verb.Into] = new(Subject.Table),
        [Verb.Omit] = new(Subject.Table),
        [Verb.Migrations] = new(Subject.Table),
        [Verb.Review] = new(Subject.Transaction, Clauses.Facts),
        [Verb.Skip] = new(Subject.Transaction, IsChoice: true),
        [Verb.Same] = new(Subject.Transaction, Clauses.Twins, IsChoice: true),
        [Verb.Wait] = new(Subject.Transaction, Clauses.Twins, IsChoice: true),
        [Verb.Distinct] = new(Subject.Transaction, IsChoice: true),
        [Verb.Redone] = new(Subject.Transaction, IsChoice: true),
        [Verb.Unrelated] = new(Subject.Transaction, IsChoice: true),
    };

    static readonly Dictionary<string, Verb> ByWord = Table.Keys.ToDictionary(ToWord, StringComparer.OrdinalIgnoreCase);

    /// <summary>Returns the verb of a word in any capitals; null if it is not a verb.</summary>
    public static Verb? Find(string word) => ByWord.TryGetValue(word, out var verb) ? verb : null;

    public static string ToWord(this Verb verb) => verb.ToString().ToLowerInvariant();

    public static VerbSyntax Syntax(this Verb verb) => Table[verb];

    public static bool Takes(this Verb verb, Clauses clause) => Table[verb].Clauses.HasFlag(clause);
}
