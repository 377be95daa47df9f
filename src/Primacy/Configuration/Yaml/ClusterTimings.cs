using Primacy.Analysis;
using Primacy.Incidents;

namespace Primacy.Configuration.Yaml;

/// <summary>The timings of a cluster or of the defaults; null for those that are not set.</summary>
internal sealed record ClusterTimings
{
    static readonly TimeSpan ProbeMin = TimeSpan.FromMilliseconds(50);

    public static TimeSpan IntervalMax { get; } = TimeSpan.FromHours(1);

    public static TimeSpan TimeoutMax { get; } = TimeSpan.FromMinutes(1);

    static readonly TimeSpan WaitMax = TimeSpan.FromDays(1);

    public TimeSpan? Interval { get; init; }

    public TimeSpan? Timeout { get; init; }

    public TimeSpan? SwitchoverTolerance { get; init; }

    public EquatableArray<VerdictDuration> Keeps { get; init; }

    public EquatableArray<VerdictDuration> Waits { get; init; }

    public static ClusterTimings Read(MappingReader reader) =>
        new()
        {
            Interval = reader.TakeDuration("interval", ProbeMin, IntervalMax),
            Timeout = reader.TakeDuration("timeout", ProbeMin, TimeoutMax),
            SwitchoverTolerance = reader.TakeDuration("switchoverTolerance", TimeSpan.Zero, TimeSpan.FromHours(1)),
            Keeps = ReadWaits(reader, "keepFiringFor"),
            Waits = ReadWaits(reader, "for"),
        };

    public static TimeSpan? ReadInterval(string name, Setting? setting, Problems problems) =>
        DurationSyntax.Read(name, setting, ProbeMin, IntervalMax, problems);

    public static TimeSpan? ReadTimeout(string name, Setting? setting, Problems problems) =>
        DurationSyntax.Read(name, setting, ProbeMin, TimeoutMax, problems);

    /// <summary>Returns these timings, completed with the defaults.</summary>
    public ClusterTimings WithDefaults(ClusterTimings other) =>
        new()
        {
            Interval = Interval ?? other.Interval,
            Timeout = Timeout ?? other.Timeout,
            SwitchoverTolerance = SwitchoverTolerance ?? other.SwitchoverTolerance,
            Keeps = WithDefaults(Keeps, other.Keeps),
            Waits = WithDefaults(Waits, other.Waits),
        };

    public ClusterPolicy ToPolicy()
    {
        var policy = ClusterPolicy.Default;
        return new ClusterPolicy
        {
            Analysis = policy.Analysis with
            {
                SwitchoverTolerance = SwitchoverTolerance ?? policy.Analysis.SwitchoverTolerance,
            },
            Incidents = policy.Incidents with { KeepFiringForOverrides = Keeps, ForOverrides = Waits },
        };
    }

    static EquatableArray<VerdictDuration> WithDefaults(
        EquatableArray<VerdictDuration> own,
        EquatableArray<VerdictDuration> defaults
    ) => [.. own, .. defaults.Where(other => !own.Any(one => one.Code == other.Code))];

    /// <summary>Reads one duration for all verdicts, or a mapping of verdicts to durations.</summary>
    static EquatableArray<VerdictDuration> ReadWaits(MappingReader reader, string key)
    {
        // Only verdicts that send notifications have these durations.
        var codes = VerdictCodes.All.Where(code => code.Severity >= Severity.Warning);
        var isForAll = reader.Take(key) is YamlNode.Text { Value.Length: > 0 };
        var all = isForAll ? reader.TakeDuration(key, TimeSpan.Zero, WaitMax) : null;
        var each = isForAll ? null : reader.TakeMapping(key);
        var waits = new List<VerdictDuration>();
        foreach (var code in codes)
        {
            if ((all ?? each?.TakeDuration(code.Slug, TimeSpan.Zero, WaitMax)) is { } wait)
                waits.Add(new VerdictDuration(code, wait));
        }
        return waits.ToEquatableArray();
    }
}
