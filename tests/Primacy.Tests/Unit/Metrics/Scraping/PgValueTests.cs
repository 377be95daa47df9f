using System.Text;
using Primacy.Metrics.Collectors;
using Primacy.Metrics.CustomQueries;
using Primacy.Metrics.Exposition;
using Xunit;

namespace Primacy.Tests.Metrics.Scraping;

/// <summary>Edge cases of value conversion; the parity tests cover the rest.</summary>
public sealed class PgValueTests
{
    const uint Text = 25;
    const uint TimestampTz = 1184;

    [Theory]
    [InlineData(0, "0")]
    [InlineData(-0.5, "-0.5")]
    [InlineData(1, "1")]
    [InlineData(100000, "100000")]
    [InlineData(1e6, "1e+06")]
    [InlineData(-1.25e6, "-1.25e+06")]
    [InlineData(123456.5, "123456.5")]
    [InlineData(1e21, "1e+21")]
    [InlineData(1e-4, "0.0001")]
    [InlineData(1.5e-5, "1.5e-05")]
    [InlineData(1e100, "1e+100")]
    [InlineData(double.NaN, "NaN")]
    [InlineData(double.PositiveInfinity, "+Inf")]
    [InlineData(double.NegativeInfinity, "-Inf")]
    public void Float_label_is_formatted_like_in_Go(double value, string label) =>
        Assert.Equal(label, GoNumber.Format(value));

    [Theory]
    [InlineData("2026-01-02 03:04:05+00", 1767323045)]
    [InlineData("2026-01-02 03:04:05.999999+05:30", 1767303245)]
    [InlineData("1969-12-31 23:59:59.5-08", 28799)]
    [InlineData("infinity", double.PositiveInfinity)]
    public void Time_is_converted_to_whole_seconds(string text, double seconds) =>
        Assert.Equal(seconds, PgValue.Number(TimestampTz, Encoding.UTF8.GetBytes(text)));

    [Theory]
    [InlineData("")]
    [InlineData(" 5")]
    [InlineData("5 MB")]
    [InlineData("0x10")]
    [InlineData("1,5")]
    [InlineData("$12.00")]
    public void Text_that_is_not_entirely_a_number_is_rejected(string text) =>
        Assert.Null(PgValue.Number(Text, Encoding.UTF8.GetBytes(text)));

    [Theory]
    [InlineData("5m", 300_000.0)]
    [InlineData("1h15m30.918s", 4_530_918.0)]
    [InlineData("-1.5s", -1500.0)]
    [InlineData("900us", 0.0)]
    [InlineData("5", null)]
    [InlineData("00:05:00", null)]
    public void Duration_is_converted_to_whole_milliseconds(string text, double? milliseconds) =>
        Assert.Equal(milliseconds, GoDuration.Milliseconds(text));
}
