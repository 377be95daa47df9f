namespace Primacy.Kubernetes;

/// <summary>A pod of Primacy's chart.</summary>
internal sealed record OwnPod(string Namespace, string Name)
{
    /// <summary>The pod of this process; null on a host.</summary>
    public static OwnPod? Current { get; } =
        Environment.GetEnvironmentVariable("POD_NAMESPACE") is { Length: > 0 } space
        && Environment.GetEnvironmentVariable("POD_NAME") is { Length: > 0 } name
            ? new(space, name)
            : null;

    /// <summary>The start of a command in it. A terminal would mix messages into redirected output.</summary>
    public string Program => $"kubectl --namespace {Namespace} exec {Name} -- /app/primacy";
}
