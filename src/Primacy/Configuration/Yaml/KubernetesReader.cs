using Primacy.Configuration.Libpq;
using Primacy.Kubernetes;
using Primacy.Kubernetes.Leadership;
using Primacy.Kubernetes.Presets;
using Primacy.Postgres;

namespace Primacy.Configuration.Yaml;

/// <summary>Reads <c>kubernetes:</c>, the discovery of clusters.</summary>
internal sealed class KubernetesReader(ClusterDefaults defaults, ProcessEnvironment environment, Problems problems)
{
    static readonly TimeSpan ForgetMax = TimeSpan.FromDays(365);

    /// <summary>Returns null if discovery is off.</summary>
    public (KubernetesOptions Kubernetes, DiscoveredClusterDefaults Defaults)? Read(MappingReader file)
    {
        if (file.TakeFeature("kubernetes") is not { } reader)
            return null;
        var (parts, template) = ClusterDefaults.Read(reader, defaults);
        var options = new KubernetesOptions
        {
            Kubeconfig = reader.TakePath("kubeconfig"),
            Context = reader.TakeText("context")?.Value,
            TokenFile = reader.TakePath("tokenFile"),
            Namespaces = ReadNamespaces(reader.TakeTexts("namespaces")),
            Excluded = ReadExcluded(reader.TakeTexts("exclude")),
            Presets = ReadPresets(reader),
            Selectors = ReadSelectors(reader),
            Forget = reader.TakeDuration("forget", TimeSpan.Zero, ForgetMax) ?? KubernetesOptions.ForgetDefault,
            Secret = ReadSecret(reader),
            WritesEvents = reader.TakeFlag("events") ?? true,
        };
        var layers = new ConnectionLayers([parts, defaults.Connection], environment, problems);
        var discovered = new DiscoveredClusterDefaults
        {
            Connection = ConnectionReader.Read(layers, problems),
            Template = template,
            QueriesPatroni = reader.TakeFlag("patroniApi") ?? true,
            QueriesRepmgr = reader.TakeFlag("repmgr"),
            QueriesPgpool = reader.TakeFlag("pgpool"),
            ReachesServices = OwnPod.Current is not null && options.Kubeconfig is null,
            TrustedNamespaces = options.Namespaces,
        };
        WarnAboutPassword(reader.At, options, discovered.Connection);
        return (options, discovered);
    }

    void WarnAboutPassword(SourceLocation at, KubernetesOptions options, ConnectionSettings connection)
    {
        if (options.Namespaces.Count == 0 && connection is not { Password: null, PasswordFile: null })
            problems.Warn(
                at,
                "the password is used in all namespaces, by SCRAM only, and any pod can test guesses of it: add "
                    + "'namespaces: [NAME, ...]' to 'kubernetes', in the chart 'discovery.namespaces'"
            );
    }

    EquatableArray<string> ReadNamespaces(IReadOnlyList<Setting> settings)
    {
        foreach (var setting in settings.Where(s => s.Value.Length > 0 && !IsNamespace(s.Value)))
            problems.Add(setting.At, $"invalid namespace '{setting.Value}': use up to 63 of a-z, 0-9 and '-'");
        return [.. settings.Select(setting => setting.Value).Distinct()];
    }

    EquatableArray<string> ReadExcluded(IReadOnlyList<Setting> settings)
    {
        foreach (var setting in settings.Where(s => s.Value.Split('/') is not [{ Length: > 0 }, { Length: > 0 }]))
            problems.Add(setting.At, $"'exclude' must list clusters as namespace/name, got '{setting.Value}'");
        return [.. settings.Select(setting => setting.Value).Distinct()];
    }

    /// <summary>Returns null for all presets.</summary>
    EquatableArray<string>? ReadPresets(MappingReader reader)
    {
        string[] known = [.. BuiltInPresets.All.Select(preset => preset.Name)];
        if (reader.Take("presets") is null)
            return null;
        if (reader.Take("presets") is YamlNode.Text { Value: "none" })
            return [];
        var settings = reader.TakeTexts("presets");
        foreach (var setting in settings.Where(s => s.Value.Length > 0 && !known.Contains(s.Value)))
            problems.Add(setting.At, $"unknown preset '{setting.Value}': use {string.Join(", ", known)}, or 'none'");
        return [.. known.Where(name => settings.Any(setting => setting.Value == name))];
    }

    EquatableArray<SelectorOptions> ReadSelectors(MappingReader kubernetes)
    {
        var selectors = new List<SelectorOptions>();
        foreach (var reader in kubernetes.TakeMappings("selectors"))
        {
            var name = reader.TakeRequired("name");
            var selector = new SelectorOptions
            {
                Name = name?.Value ?? "",
                Pods = reader.TakeRequired("pods")?.Value ?? "",
                Cluster = reader.TakeRequired("cluster")?.Value ?? "",
                Port = reader.TakeText("port")?.Value,
                RoleLabel = reader.TakeText("role")?.Value,
            };
            if (name is { } && (selectors.Exists(s => s.Name == name.Value) || IsPreset(name.Value)))
                problems.Add(name.At, $"duplicate name '{name.Value}' of a selector or preset");
            selectors.Add(selector);
        }
        return [.. selectors];
    }

    /// <summary>Reads <c>secret: preset</c> or <c>secret: {name, userKey, passwordKey}</c>.</summary>
    SecretOptions? ReadSecret(MappingReader kubernetes)
    {
        var item = kubernetes.Take("secret");
        if (item is null or YamlNode.Text { Value: "none" })
            return null;
        if (item is YamlNode.Text { Value: "preset" })
            return new SecretOptions(null);
        if (item is not YamlNode.Mapping)
        {
            problems.Add(
                item.At,
                "'secret' must be 'preset', 'none', or a mapping with 'name', 'userKey' and 'passwordKey'"
            );
            return null;
        }
        var reader = kubernetes.TakeMapping("secret")!;
        var (name, user) = (reader.TakeText("name")?.Value, reader.TakeText("userKey")?.Value);
        var password = reader.TakeText("passwordKey")?.Value ?? "password";
        if (!reader.Has("name"))
            problems.Add(reader.At, "'name' of the Secret is required, such as {cluster}-primacy");
        return new SecretOptions(new SecretReference(name ?? "", user, [password]));
    }

    static bool IsPreset(string name) => BuiltInPresets.All.Any(preset => preset.Name == name);

    static bool IsNamespace(string name) =>
        name.Length <= 63 && name.All(c => char.IsAsciiLetterLower(c) || char.IsAsciiDigit(c) || c == '-');
}

/// <summary>Reads <c>leadership:</c>, the coordination of several replicas.</summary>
internal static class LeadershipReader
{
    static readonly TimeSpan DurationMin = TimeSpan.FromSeconds(5);
    static readonly TimeSpan DurationMax = TimeSpan.FromMinutes(2);
    static readonly TimeSpan BackupMin = TimeSpan.FromSeconds(1);

    /// <summary>Well below the 30 s after which a cluster counts as no longer checked.</summary>
    static readonly TimeSpan BackupMax = TimeSpan.FromSeconds(10);

    /// <summary>Returns null if there is only one replica.</summary>
    public static LeadershipOptions? Read(MappingReader file)
    {
        if (file.TakeFeature("leadership") is not { } reader)
            return null;
        var options = new LeadershipOptions();
        var isAll = reader.Take("replicasPerCluster") is YamlNode.Text { Value: "all" };
        return options with
        {
            Lease = ReadName(reader, "lease") ?? options.Lease,
            Namespace = ReadName(reader, "namespace"),
            Duration = reader.TakeDuration("duration", DurationMin, DurationMax) ?? options.Duration,
            ReplicasPerCluster = isAll ? null : reader.TakeNumber("replicasPerCluster", 1, "a number from 1, or all"),
            BackupInterval = reader.TakeDuration("backupInterval", BackupMin, BackupMax) ?? options.BackupInterval,
        };
    }

    static string? ReadName(MappingReader reader, string key)
    {
        var setting = reader.TakeText(key);
        if (setting is null || IsName(setting.Value))
            return setting?.Value;
        reader.Problems.Add(
            setting.At,
            $"invalid Kubernetes name '{setting.Value}': use up to 63 of a-z, 0-9, '-' and '.'"
        );
        return null;
    }

    static bool IsName(string name) =>
        name.Length is > 0 and <= 63
        && name.All(c => char.IsAsciiLetterLower(c) || char.IsAsciiDigit(c) || c is '-' or '.');
}
