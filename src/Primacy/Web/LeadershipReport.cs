namespace Primacy.Web;

/// <summary>The role of this replica among all replicas of Primacy.</summary>
/// <param name="Role">
/// <c>alone</c>, <c>leading</c>, <c>following</c>, or <c>unknown</c> while the lease cannot be read.
/// </param>
/// <param name="Replica">This replica; null without other replicas.</param>
/// <param name="Leader">The last known holder of the lease; null if there is none.</param>
/// <param name="Transitions">The number of times the lease changed its holder.</param>
/// <param name="Fault">The reason why the lease cannot be used; null while it can.</param>
internal sealed record LeadershipReport(string Role, string? Replica, string? Leader, int Transitions, string? Fault)
{
    public static LeadershipReport Alone { get; } = new("alone", null, null, 0, null);

    /// <summary>One sentence for the footer of the page; null for a single instance.</summary>
    [System.Text.Json.Serialization.JsonIgnore]
    public string? Sentence =>
        Role switch
        {
            "alone" => null,
            "leading" => $"{Replica} is the leader and notifies.",
            "following" => $"{Replica} is a follower; {Leader ?? "the next leader"} notifies.",
            _ =>
                $"{Replica} cannot use the lease, so it sends the critical notifications itself: {Fault ?? "not read yet"}.",
        };
}

/// <summary>Returns the current role of this replica among all replicas.</summary>
internal delegate LeadershipReport LeadershipState();
