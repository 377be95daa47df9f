using System.Collections.Concurrent;
using System.Globalization;
using Primacy.Metrics.Exposition;

namespace Primacy.Metrics.Collectors;

/// <summary>
/// Numeric and boolean settings, converted to seconds and bytes. The set of settings depends on the server.
/// </summary>
internal sealed class SettingsCollector : ICollector
{
    const string Sql = """
        SELECT name, unit, CASE setting WHEN 'on' THEN '1' WHEN 'off' THEN '0' ELSE setting END
          FROM pg_catalog.pg_settings WHERE vartype IN ('bool', 'integer', 'real')
        """;

    /// <summary>
    /// Cached by name, because servers with different block sizes report different units for one setting.
    /// </summary>
    readonly ConcurrentDictionary<string, MetricFamily> _families = [];

    readonly ConcurrentDictionary<
        (string Name, string Unit),
        (MetricFamily Family, double Factor, double Divisor)
    > _known = [];

    public string Name => "settings";

    public IReadOnlyList<MetricFamily> Families => [];

    public string? Prefix => "pg_settings_";

    public void Collect(CollectorContext context) =>
        context.Query(
            Sql,
            row =>
            {
                var (family, factor, divisor) = _known.GetOrAdd((row.Label(0), row.Label(1)), Make);
                // -1 is a special value ("disabled", or "same as another setting") and must not be converted.
                if (row.Number(2) is { } value)
                    context.Add(family, value is -1 ? value : value * factor / divisor);
            }
        );

    (MetricFamily Family, double Factor, double Divisor) Make((string Name, string Unit) setting)
    {
        var (factor, divisor, unit) = Convert(setting.Unit);
        var name = Prefix + setting.Name.Replace('.', '_') + (unit.Length > 0 ? $"_{unit}" : "");
        var help = $"The setting {setting.Name}{(unit.Length > 0 ? $", in {unit}" : "")}.";
        return (_families.GetOrAdd(name, static (name, help) => MetricFamily.Gauge(name, help), help), factor, divisor);
    }

    /// <summary>
    /// Converts a unit such as "8kB" or "min" to bytes or seconds. See
    /// https://www.postgresql.org/docs/current/config-setting.html#CONFIG-SETTING-NAMES-VALUES.
    /// </summary>
    static (double Factor, double Divisor, string Unit) Convert(string unit)
    {
        var number = unit.TakeWhile(char.IsAsciiDigit).Count();
        var times = number == 0 ? 1 : double.Parse(unit[..number], CultureInfo.InvariantCulture);
        return unit[number..] switch
        {
            "us" => (times, 1_000_000, "seconds"),
            "ms" => (times, 1_000, "seconds"),
            "s" => (times, 1, "seconds"),
            "min" => (times * 60, 1, "seconds"),
            "h" => (times * 60 * 60, 1, "seconds"),
            "d" => (times * 60 * 60 * 24, 1, "seconds"),
            "B" => (times, 1, "bytes"),
            "kB" => (times * (1L << 10), 1, "bytes"),
            "MB" => (times * (1L << 20), 1, "bytes"),
            "GB" => (times * (1L << 30), 1, "bytes"),
            "TB" => (times * (1L << 40), 1, "bytes"),
            _ => (1, 1, ""),
        };
    }
}
