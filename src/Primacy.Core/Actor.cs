namespace Primacy;

/// <summary>The user who requested an operation.</summary>
/// <param name="AuthenticatedBy">Authentication method: "token", "basic", "proxy".</param>
/// <param name="Address">Network address of the client.</param>
internal sealed record Actor(string Name, string AuthenticatedBy, string Address);
