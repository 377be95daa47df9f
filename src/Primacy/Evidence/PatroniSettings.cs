using System.Globalization;
using System.Text.Json;
using Primacy.Topology;

namespace Primacy.Evidence;

/// <summary>
/// The tags of a member or the dynamic configuration of Patroni. Operators write them, so a value may have any type.
/// See https://patroni.readthedocs.io/en/latest/dynamic_configuration.html.
/// </summary>
internal readonly struct PatroniSettings(IReadOnlyDictionary<string, JsonElement>? values)
{
    const long LagBytesDefault = 1024 * 1024;
    const long TtlSecondsDefault = 30;

    /// <summary>The time that an election of etcd, and the expiry of a lease, may take.</summary>
    static readonly TimeSpan ExpiryDelayMax = TimeSpan.FromSeconds(10);

    TimeSpan Ttl => TimeSpan.FromSeconds(Math.Clamp(Number("ttl") ?? TtlSecondsDefault, 0, int.MaxValue));

    public int Priority => IsOn("nofailover") ? 0 : (int)Math.Clamp(Number("failover_priority") ?? 1, 0, int.MaxValue);

    /// <summary>In synchronous mode, a new primary only waits for a standby if the mode is strict.</summary>
    public FailoverRules Rules =>
        new(
            IsOn("synchronous_mode") ? (IsOn("synchronous_mode_strict") ? 1 : 0) : null,
            IsOn("synchronous_mode"),
            (ulong)Math.Max(0, Number("maximum_lag_on_failover") ?? LagBytesDefault),
            // etcd renews all leases when it elects a leader of its own, which may be just before the lock expires.
            (2 * Ttl) + ExpiryDelayMax
        )
        {
            RewindCorrections = [.. Section("postgresql").ListRewindCorrections()],
        };

    /// <summary>
    /// The settings under "postgresql" that delete data, and that can be turned off safely. Without pg_rewind they are
    /// the only way in which an old primary rejoins, and pg_rewind without the hook would destroy its commits, too.
    /// </summary>
    public string[] NeedlessRemovals =>
        Section("postgresql") is var section && section.IsOn("use_pg_rewind") ? section.ListRemovals() : [];

    public bool IsOn(string name) => Text(name)?.ToLowerInvariant() is "true" or "on" or "yes" or "1" or "quorum";

    /// <summary>A member's own file may turn on use_pg_rewind, so its absence here proves nothing.</summary>
    List<string> ListRewindCorrections()
    {
        List<string> corrections = [];
        if (Text("use_pg_rewind") is [_, ..] && !IsOn("use_pg_rewind"))
            corrections.Add("use_pg_rewind=true");
        corrections.AddRange(ListRemovals().Select(name => $"{name}=false"));
        return corrections;
    }

    string[] ListRemovals() =>
        Array.FindAll<string>(
            ["remove_data_directory_on_rewind_failure", "remove_data_directory_on_diverged_timelines"],
            IsOn
        );

    PatroniSettings Section(string name) =>
        new(
            values?.GetValueOrDefault(name) is { ValueKind: JsonValueKind.Object } section
                ? section.Deserialize(PatroniJson.Default.Settings)
                : null
        );

    long? Number(string name) => long.TryParse(Text(name), CultureInfo.InvariantCulture, out var value) ? value : null;

    string? Text(string name) => values?.TryGetValue(name, out var value) is true ? value.ToString() : null;
}
