using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Monitoring;

namespace Primacy.Configuration.Yaml;

/// <summary>Reads the timings of a cluster or of the defaults.</summary>
internal static class ClusterTimings
{
    static readonly TimeSpan ProbeMin = TimeSpan.FromMilliseconds(50);
    static readonly TimeSpan IntervalMax = TimeSpan.FromHours(1);
    static readonly TimeSpan TimeoutMax = TimeSpan.FromMinutes(1);
    static readonly TimeSpan ToleranceMax = TimeSpan.FromHours(1);
    static readonly TimeSpan WaitMax = TimeSpan.FromDays(1);

    /// <summary>Returns the inherited options with the timings that a mapping sets.</summary>
    public static ClusterOptions Read(MappingReader reader, ClusterOptions inherited)
    {
        var (analysis, incidents) = (inherited.Policy.Analysis, inherited.Policy.Incidents);
        var interval = reader.TakeDuration("interval", ProbeMin, IntervalMax);
        var timeout = reader.TakeDuration("timeout", ProbeMin, TimeoutMax);
        var tolerance = reader.TakeDuration("switchoverTolerance", TimeSpan.Zero, ToleranceMax);
        var keeps = WithDefaults(ReadWaits(reader, "keepFiringFor"), incidents.KeepFiringForOverrides);
        var waits = WithDefaults(ReadWaits(reader, "for"), incidents.ForOverrides);
        return inherited with
        {
            Interval = interval ?? inherited.Interval,
            Timeout = timeout ?? inherited.Timeout,
            Policy = inherited.Policy with
            {
                Analysis = analysis with { SwitchoverTolerance = tolerance ?? analysis.SwitchoverTolerance },
                Incidents = incidents with { KeepFiringForOverrides = keeps, ForOverrides = waits },
            },
        };
    }

    public static TimeSpan? ReadInterval(Setting? option, Problems problems) =>
        DurationSyntax.Read("--interval", option, ProbeMin, IntervalMax, problems);

    public static TimeSpan? ReadTimeout(Setting? option, Problems problems) =>
        DurationSyntax.Read("--timeout", option, ProbeMin, TimeoutMax, problems);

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
