namespace Primacy.Hooks;

/// <summary>A program that the HA manager or systemd calls. All methods throw <see cref="HookException"/>.</summary>
internal interface IHook
{
    /// <summary>The name of the hook and of its marker file.</summary>
    string Name { get; }

    /// <summary>Checks whether the member should have the hook, so that it is renewed and checked.</summary>
    bool IsExpected(ManagedMember member);

    /// <summary>Returns the changes in their order. After any part of them, the manager still works.</summary>
    Task<List<HookChange>> PlanInstallAsync(ManagedMember member, CancellationToken cancellation);

    /// <summary>Returns no change if the hook is not installed.</summary>
    Task<List<HookChange>> PlanRemoveAsync(ManagedMember member, CancellationToken cancellation);

    /// <summary>Tries the hook as the server's user, and returns the rest of "The hook …", in sentences.</summary>
    Task<string> TestAsync(ManagedMember member, CancellationToken cancellation);
}

/// <summary>A hook that can stop clients, so that only its option or a yes in a terminal installs it.</summary>
internal interface IOfferedHook : IHook
{
    string Question { get; }

    /// <summary>The sentence with the command that installs it later.</summary>
    string Instruction { get; }

    /// <summary>Returns the sentences with the reason for the hook; none if it is not for this member.</summary>
    string[] Explain(ManagedMember member);
}

/// <summary>A change on the host of a member, which is shown before it is made. It can be repeated.</summary>
internal sealed record HookChange(string Description, Func<CancellationToken, Task> ApplyAsync)
{
    /// <summary>True if the host is in that state already, so that the change is left out.</summary>
    public bool IsDone { get; init; }

    /// <summary>True if the manager has to read its configuration again.</summary>
    public bool NeedsReload { get; init; }

    /// <summary>True if the description is shown although nothing is changed.</summary>
    public bool IsNotice { get; private init; }

    /// <summary>Returns the sentence that explains why a hook is not installed.</summary>
    public static HookChange Notice(string text) =>
        new(text, _ => Task.CompletedTask) { IsDone = true, IsNotice = true };
}

/// <summary>A hook cannot be changed or does not work, for a reason that is given to the user.</summary>
internal sealed class HookException(string message, Exception? cause = null) : Exception(message, cause);
