namespace Primacy.Kubernetes;

/// <summary>Settings for the connection to the Kubernetes API and for cluster discovery.</summary>
internal sealed record KubernetesOptions
{
    /// <summary>
    /// Long enough to investigate a missing instance, short enough not to report a removed one for days.
    /// </summary>
    public static TimeSpan ForgetDefault { get; } = TimeSpan.FromHours(1);

    /// <summary>
    /// The path of a kubeconfig file; null uses the pod's service account, or else kubectl's defaults.
    /// </summary>
    public string? Kubeconfig { get; init; }

    /// <summary>The kubeconfig context; null uses the current one.</summary>
    public string? Context { get; init; }

    /// <summary>
    /// A file with a bearer token, which may be rotated; null uses the pod's token or the kubeconfig's credentials.
    /// </summary>
    public string? TokenFile { get; init; }

    /// <summary>The namespaces to search; empty for all namespaces.</summary>
    public EquatableArray<string> Namespaces { get; init; }

    /// <summary>Clusters that are not monitored, as "namespace/name".</summary>
    public EquatableArray<string> Excluded { get; init; }

    /// <summary>The names of the enabled presets; null for all.</summary>
    public EquatableArray<string>? Presets { get; init; }

    /// <summary>Custom label selectors for clusters that no preset covers.</summary>
    public EquatableArray<SelectorOptions> Selectors { get; init; }

    /// <summary>The time for which an instance stays expected after its pod and StatefulSet are gone.</summary>
    public TimeSpan Forget { get; init; } = ForgetDefault;

    /// <summary>Writes Events to the pods that a split-brain concerns.</summary>
    public bool WritesEvents { get; init; } = true;

    /// <summary>The Secret with the credentials; null if they do not come from Kubernetes.</summary>
    public SecretOptions? Secret { get; init; }
}

/// <summary>A Secret with credentials and the keys to read from it.</summary>
/// <param name="Name">The name of the Secret, in the namespace of the cluster.</param>
/// <param name="UserKey">The key of the user name; null if the user is configured elsewhere.</param>
/// <param name="PasswordKeys">Possible keys of the password; the first one that exists is used.</param>
internal sealed record SecretReference(string Name, string? UserKey, EquatableArray<string> PasswordKeys)
{
    /// <summary>The user name to use if the Secret contains none.</summary>
    public string? User { get; init; }

    /// <summary>
    /// True if a configured login is preferred, as to that of an application, which has few privileges.
    /// </summary>
    public bool IsLastResort { get; init; }

    /// <summary>True if pgpool knows this login.</summary>
    public bool IsForPgpool { get; init; }

    /// <summary>True for the login at pgpool's pcp port, which is not a role of PostgreSQL.</summary>
    public bool IsForPcp { get; init; }
}

/// <summary>Selects the Secret with the credentials of a cluster.</summary>
/// <param name="Reference">
/// The Secret, whose name may contain "{cluster}"; null uses the one that the operator creates.
/// </param>
internal sealed record SecretOptions(SecretReference? Reference);

/// <summary>A custom label selector for clusters that no preset covers.</summary>
internal sealed record SelectorOptions
{
    /// <summary>The name that identifies this selector in place of a preset.</summary>
    public required string Name { get; init; }

    /// <summary>A label selector in kubectl's syntax.</summary>
    public required string Pods { get; init; }

    /// <summary>The label or annotation that contains the cluster name.</summary>
    public required string Cluster { get; init; }

    /// <summary>
    /// The label or annotation that contains the port of PostgreSQL; null uses the declared container port.
    /// </summary>
    public string? Port { get; init; }

    /// <summary>The label that contains the role; null if there is none.</summary>
    public string? RoleLabel { get; init; }
}
