using System.Globalization;

namespace Primacy.Metrics.Exposition;

/// <summary>
/// Formats floating-point labels like Go's %v, as postgres_exporter does: 1e+06 instead of 1000000. Dashboards and
/// recording rules may match these values.
/// </summary>
internal static class GoNumber
{
    /// <summary>Exponents outside of this range are written in scientific notation.</summary>
    const int ScientificFrom = 6;
    const int ScientificBelow = -4;

    public static string Format(double value)
    {
        if (!double.IsFinite(value))
            return double.IsNaN(value) ? "NaN" : (value > 0 ? "+Inf" : "-Inf");
        var (digits, exponent) = Split(Math.Abs(value).ToString("R", CultureInfo.InvariantCulture));
        var sign = double.IsNegative(value) ? "-" : "";
        return exponent switch
        {
            < ScientificBelow or >= ScientificFrom =>
                $"{sign}{digits[0]}{(digits.Length > 1 ? "." : "")}{digits[1..]}e{exponent:+00;-00}",
            < 0 => $"{sign}0.{new string('0', -exponent - 1)}{digits}",
            _ when digits.Length <= exponent + 1 => sign + digits.PadRight(exponent + 1, '0'),
            _ => $"{sign}{digits[..(exponent + 1)]}.{digits[(exponent + 1)..]}",
        };
    }

    /// <summary>
    /// Returns the significant digits and the decimal exponent of the first one: "0.012" is "12" and -2.
    /// </summary>
    static (string Digits, int Exponent) Split(string text)
    {
        var mantissa = text.Split('E');
        var parts = mantissa[0].Split('.');
        var all = parts[0] + (parts.Length > 1 ? parts[1] : "");
        var digits = all.TrimStart('0');
        var exponent = parts[0].Length - 1 - (all.Length - digits.Length);
        if (mantissa.Length > 1)
            exponent += int.Parse(mantissa[1], CultureInfo.InvariantCulture);
        return digits.Length == 0 ? ("0", 0) : (digits.TrimEnd('0'), exponent);
    }
}
