namespace Primacy.Notifications.Muting;

/// <summary>An entry of the audit log. Written in the transaction of the operation and never changed.</summary>
/// <param name="Action">The operation, such as "silence.add".</param>
/// <param name="Target">ID, incident key or cluster that the operation applies to.</param>
/// <param name="Reason">Reason that the user gave; null if none is required.</param>
internal sealed record AuditEntry(DateTimeOffset At, Actor Actor, string Action, string Target, string? Reason)
{
    /// <summary>The action whose reason is the result of exporting the rows of a fenced primary.</summary>
    public const string RowsAction = "repair.rows";

    /// <summary>The action whose reason has the result of a merge, and then a line for each decision.</summary>
    public const string MergeAction = "merge.apply";

    public const string UndoAction = "merge.undo";

    /// <summary>The action whose reason names what the service has fetched from a member after its rewind.</summary>
    public const string FetchAction = "loss.fetch";

    public const string RescueAction = "loss.rescue";

    public const string CatchUpAction = "catch-up.result";

    /// <summary>The action whose reason describes how a guard has made commits wait.</summary>
    public const string HoldAction = "guard.hold";

    /// <summary>True for the report of a hook or a guard. It needs no incident, so its target is the cluster.</summary>
    public bool IsOfHook => Action is RescueAction or CatchUpAction or HoldAction;

    /// <summary>Sequence number; 0 until the entry is stored.</summary>
    public long Id { get; init; }
}

internal abstract record OperationResult<T>
{
    OperationResult() { }

    public sealed record Succeeded(T Value) : OperationResult<T>;

    /// <summary>The request is invalid, with a sentence for each reason.</summary>
    public sealed record Rejected(EquatableArray<string> Reasons) : OperationResult<T>;

    public sealed record NotFound(string Reason) : OperationResult<T>;
}
