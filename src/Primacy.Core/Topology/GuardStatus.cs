using System.Globalization;

namespace Primacy.Topology;

/// <summary>A running <c>primacy guard --watch</c>, as its session on its own server shows it.</summary>
/// <param name="Holds">The number of holds since the start of the guard.</param>
/// <param name="LastHold">The latest of them; null if there was none.</param>
internal sealed record GuardStatus(int Holds = 0, GuardHold? LastHold = null)
{
    /// <summary>Returns the latest hold in sentences; null if there was none.</summary>
    public string? DescribeLastHold(InstanceId member)
    {
        if (LastHold is not { } hold)
            return null;
        var start = hold.Start.UtcDateTime.ToString("yyyy-MM-dd HH:mm:ss 'UTC'", CultureInfo.InvariantCulture);
        if (hold.End is not { } cause)
            return $"The guard has made commits on {member} wait since {start}.";
        var end = cause is GuardCause.Successor or GuardCause.Bypass ? $"It then fenced {member}" : "That ended";
        return $"The guard made commits on {member} wait for {hold.Seconds} s from {start}. {end}, because {cause.Clause}."
            + (Holds > 1 ? $" It was hold number {Holds} since the guard's start." : "");
    }
}

/// <summary>A period in which a guard has made commits wait.</summary>
/// <param name="Start">Its start, by the clock of the member.</param>
/// <param name="Seconds">Its length; 0 while it lasts.</param>
/// <param name="End">The cause of its end; null while it lasts.</param>
internal sealed record GuardHold(DateTimeOffset Start, int Seconds = 0, GuardCause? End = null);

/// <summary>The causes of a guard's actions. Guards and services of different versions exchange these names.</summary>
internal enum GuardCause
{
    /// <summary>A member does not respond, and may be promoted.</summary>
    Silence,

    /// <summary>A member is a primary on a later timeline, or follows one.</summary>
    Successor,

    /// <summary>Clients get their commits acknowledged without a standby.</summary>
    Bypass,
    Standby,

    /// <summary>The local Patroni has renewed its leader lock.</summary>
    Lock,
    Service,
    Witness,
    Person,

    /// <summary>The server has become a standby.</summary>
    Demotion,

    /// <summary>The service or a person has replaced the hold, as by a fence.</summary>
    Replaced,
}

/// <summary>The texts for a <see cref="GuardCause"/>.</summary>
internal static class GuardCauses
{
    extension(GuardCause cause)
    {
        /// <summary>The cause as a clause that can follow "because".</summary>
        public string Clause =>
            cause switch
            {
                GuardCause.Silence => "neither a standby nor Primacy responded",
                GuardCause.Successor => "a member reported a new primary",
                GuardCause.Bypass => "clients committed without waiting",
                GuardCause.Standby => "a standby responded again",
                GuardCause.Lock => "Patroni renewed its leader lock",
                GuardCause.Service => "Primacy reached the server again",
                GuardCause.Witness => "the witness responded again",
                GuardCause.Person => "an operator asked for that",
                GuardCause.Demotion => "the server became a standby",
                _ => "a fence or another setting replaced the hold",
            };
    }
}
