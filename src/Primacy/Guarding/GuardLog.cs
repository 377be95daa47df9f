using Primacy.Analysis;
using Primacy.Topology;

namespace Primacy.Guarding;

/// <summary>Reports the actions of a guard in one line each, and keeps its holds for the service.</summary>
/// <param name="release">The command that ends a hold.</param>
internal sealed class GuardLog(Action<string> write, string release, TimeProvider time)
{
    long? _holdStart;
    string? _fault;

    public GuardStatus Status { get; private set; } = new();

    /// <summary>True from a fault until <see cref="Works"/>.</summary>
    public bool HasFault => _fault is not null;

    /// <summary>Reports a fault, unless it is the same as before.</summary>
    public void Fails(string reason)
    {
        if (reason != _fault)
            write($"The guard does not work, and keeps trying: {reason.TrimEnd('.')}.");
        _fault = reason;
    }

    public void Works()
    {
        if (HasFault)
            write("The guard works again.");
        _fault = null;
    }

    /// <summary>Notes a hold of an earlier guard, and the end of one that another program has replaced.</summary>
    public void Observe(GuardReading reading)
    {
        var cause = reading.Role is ServerRole.Standby ? GuardCause.Demotion : GuardCause.Replaced;
        if (reading.Restraint is Restraint.Hold && _holdStart is null)
            Begin("Commits still wait for a standby");
        else if (reading.Restraint is not Restraint.Hold && _holdStart is not null)
            Report(new(GuardAction.Release, cause));
    }

    /// <summary>Reports a step that was carried out.</summary>
    public void Report(GuardStep step)
    {
        switch (step)
        {
            case (GuardAction.Hold, { } cause):
                Begin($"Commits wait for a standby, because {cause.Clause}");
                break;
            case (GuardAction.Release, { } cause):
                write($"The hold has ended after {End(cause)}, because {cause.Clause}.");
                break;
            case (GuardAction.Fence, { } cause):
                var next =
                    cause is GuardCause.Bypass
                        ? $"The fence ends when a standby or Primacy is back, or with: {release}"
                        : "For the next step, run: primacy status";
                var after = _holdStart is null ? "" : $" after a hold of {End(cause)}";
                write($"The server is fenced{after}, because {cause.Clause}. {next}");
                break;
            case (GuardAction.Lift, { } cause):
                write($"The fence is lifted, because {cause.Clause}.");
                break;
        }
    }

    void Begin(string text)
    {
        _holdStart = time.GetTimestamp();
        Status = new(Status.Holds + 1, new(time.GetUtcNow()));
        write($"{text}. If you know that no other member was promoted, end that with: {release}");
    }

    /// <summary>Returns the length of the hold.</summary>
    string End(GuardCause cause)
    {
        var length = time.GetElapsedTime(_holdStart!.Value);
        _holdStart = null;
        Status = Status with
        {
            LastHold = Status.LastHold! with { Seconds = (int)Math.Ceiling(length.TotalSeconds), End = cause },
        };
        return HumanReadable.Elapsed(length);
    }
}
