using System.Buffers;
using System.Globalization;
using System.Text;

namespace Primacy.Metrics.Exposition;

/// <summary>
/// Writes metrics in Prometheus' text format 0.0.4 or in OpenMetrics 1.0. See
/// https://prometheus.io/docs/instrumenting/exposition_formats/ and
/// https://github.com/prometheus/OpenMetrics/blob/main/specification/OpenMetrics.md.
/// </summary>
internal sealed class ExpositionWriter(IBufferWriter<byte> output, ExpositionFormat format = default)
{
    const string Total = "_total";

    /// <summary>Collects a line, because the web server takes a lock for each write to the output.</summary>
    readonly ArrayBufferWriter<byte> _line = new();

    /// <summary>
    /// The encoded start of a sample line: the name up to a suffix, and the characters before the labels.
    /// </summary>
    byte[] _name = [];
    byte[] _opening = [];

    public ExpositionWriter Gauge(string name, string help) => Family(name, MetricType.Gauge, help);

    public ExpositionWriter Counter(string name, string help) => Family(name, MetricType.Counter, help);

    /// <summary>Starts a metric family. All its samples must follow.</summary>
    public ExpositionWriter Family(string name, MetricType kind, string help)
    {
        var isPlain = MetricNames.IsLegacyName(name);
        var shown =
            format.AllowsUtf8 || (isPlain && format.KeepsLegacyNames)
                ? name
                : MetricNames.EscapeName(name, format.Escaping);
        // Names that older readers reject are quoted and written inside the braces.
        var isQuoted = !isPlain && format.AllowsUtf8;
        var start = new ArrayBufferWriter<byte>();
        LabelText.Raw(start, isQuoted ? "{\"" : "");
        LabelText.Escaped(start, shown);
        _name = start.WrittenSpan.ToArray();
        _opening = isQuoted ? "\","u8.ToArray() : "{"u8.ToArray();
        var (about, word) = GetAnnouncement(shown, kind);
        WriteComment("# HELP ", about, isQuoted);
        LabelText.Escaped(output, help, isQuoteSpecial: format.IsOpenMetrics);
        WriteComment("\n# TYPE ", about, isQuoted);
        Raw(word);
        if (format.IsOpenMetrics && word is not "unknown" && Unit(about) is { } unit)
        {
            WriteComment("\n# UNIT ", about, isQuoted);
            Raw(unit);
        }
        Raw("\n");
        return this;
    }

    public void Sample(bool value, params ReadOnlySpan<(string Name, string Value)> labels) =>
        Sample(value ? 1 : 0, labels);

    public void Sample<T>(T value, params ReadOnlySpan<(string Name, string Value)> labels)
        where T : IUtf8SpanFormattable
    {
        _line.ResetWrittenCount();
        _line.Write(_name);
        var separator = "{"u8;
        foreach (var (name, text) in labels)
        {
            _line.Write(separator);
            LabelText.Raw(_line, format.KeepsLegacyNames ? name : MetricNames.EscapeLabelName(name, format.Escaping));
            _line.Write("=\""u8);
            LabelText.Escaped(_line, text);
            separator = "\","u8;
        }
        _line.Write(labels.IsEmpty ? " "u8 : "\"} "u8);
        var buffer = _line.GetSpan(MetricNumber.BytesMax);
        var written = 0;
        if (value is double number)
            written = MetricNumber.Write(buffer, number);
        else
            value.TryFormat(buffer, out written, default, CultureInfo.InvariantCulture);
        _line.Advance(written);
        _line.Write("\n"u8);
        output.Write(_line.WrittenSpan);
    }

    /// <summary>Writes the samples of one family of a batch, which must have been started.</summary>
    public void Samples(SampleBatch batch, int family)
    {
        var isAsItIs = format.AllowsUtf8 || (batch.Shape.Families[family].HasLegacyNames && format.KeepsLegacyNames);
        var forms = batch.Shape.Forms(family);
        var values = batch.Values(family);
        for (var i = 0; i < forms.Length; i++)
        {
            var labels = batch.Shape.Labels(forms[i]);
            WriteSample(forms[i], values[i], isAsItIs ? labels : LabelText.EscapeNames(labels, format.Escaping));
        }
    }

    public void End()
    {
        if (format.IsOpenMetrics)
            Raw("# EOF\n");
    }

    /// <summary>Writes a sample with a single buffer request, because a page may have millions of them.</summary>
    void WriteSample(in SeriesEntry sample, double value, ReadOnlySpan<byte> labels)
    {
        var buffer = output.GetSpan(_name.Length + labels.Length + (3 * MetricNumber.BytesMax));
        var at = 0;
        Copy(buffer, ref at, _name);
        Copy(buffer, ref at, Suffix(sample.Part));
        if (labels.IsEmpty && sample.Part is not SeriesPart.Bucket && _opening.Length == 1)
        {
            Copy(buffer, ref at, " "u8);
        }
        else
        {
            Copy(buffer, ref at, _opening);
            Copy(buffer, ref at, labels);
            if (sample.Part is SeriesPart.Bucket)
            {
                Copy(buffer, ref at, "le=\""u8);
                at += MetricNumber.WriteBound(buffer[at..], sample.Bound, format.IsOpenMetrics);
                Copy(buffer, ref at, "\","u8);
            }
            // Every label ends with a comma; the last one is dropped.
            at--;
            Copy(buffer, ref at, "} "u8);
        }
        at += MetricNumber.Write(buffer[at..], value);
        Copy(buffer, ref at, "\n"u8);
        output.Advance(at);
    }

    /// <summary>
    /// Returns the announced name and type. OpenMetrics announces counters without their suffix "_total" and does not
    /// allow counters without it. Such a counter keeps the name that dashboards use, with the type unknown.
    /// </summary>
    (string Name, string Type) GetAnnouncement(string name, MetricType kind) =>
        (format.IsOpenMetrics, kind) switch
        {
            (true, MetricType.Counter) when name.EndsWith(Total, StringComparison.Ordinal) => (
                name[..^Total.Length],
                "counter"
            ),
            (true, MetricType.Counter or MetricType.Unknown) => (name, "unknown"),
            (_, MetricType.Counter) => (name, "counter"),
            (_, MetricType.Gauge) => (name, "gauge"),
            (_, MetricType.Histogram) => (name, "histogram"),
            _ => (name, "untyped"),
        };

    static string? Unit(string name) =>
        name.EndsWith("_seconds", StringComparison.Ordinal) ? "seconds"
        : name.EndsWith("_bytes", StringComparison.Ordinal) ? "bytes"
        : null;

    static ReadOnlySpan<byte> Suffix(SeriesPart part) =>
        part switch
        {
            SeriesPart.Bucket => "_bucket"u8,
            SeriesPart.Sum => "_sum"u8,
            SeriesPart.Count => "_count"u8,
            _ => default,
        };

    void WriteComment(string what, string about, bool isQuoted)
    {
        Raw(what);
        if (isQuoted)
            LabelText.Quoted(output, about);
        else
            Raw(about);
        Raw(" ");
    }

    static void Copy(Span<byte> buffer, ref int at, ReadOnlySpan<byte> text)
    {
        text.CopyTo(buffer[at..]);
        at += text.Length;
    }

    void Raw(ReadOnlySpan<char> text) => LabelText.Raw(output, text);
}

/// <summary>Formats numbers as both exposition formats require.</summary>
internal static class MetricNumber
{
    public const int BytesMax = 32;

    /// <summary>The largest number up to which a double represents every integer.</summary>
    const double WholeMax = 1L << 53;

    static readonly SearchValues<byte> Whole = SearchValues.Create("-0123456789"u8);

    /// <summary>Writes a number and returns the number of bytes.</summary>
    public static int Write(Span<byte> output, double value)
    {
        var whole = (long)value;
        if (Math.Abs(value) <= WholeMax && whole == value)
            return Text(whole, output);
        if (double.IsFinite(value))
            return Text(value, output);
        var word =
            double.IsNaN(value) ? "NaN"u8
            : value > 0 ? "+Inf"u8
            : "-Inf"u8;
        word.CopyTo(output);
        return word.Length;
    }

    /// <summary>
    /// Writes the upper bound of a bucket as Go does: 1e-05, 1e+06. It is a label, so that another notation would be
    /// another series than that of postgres_exporter. OpenMetrics requires a decimal point even in integers.
    /// </summary>
    public static int WriteBound(Span<byte> output, double bound, bool isOpenMetrics)
    {
        var length = Math.Abs(bound) is >= 1e-4 and < 1e6 or 0
            ? Write(output, bound)
            : Encoding.ASCII.GetBytes(GoNumber.Format(bound), output);
        if (!isOpenMetrics || output[..length].IndexOfAnyExcept(Whole) >= 0)
            return length;
        ".0"u8.CopyTo(output[length..]);
        return length + 2;
    }

    static int Text<T>(T value, Span<byte> output)
        where T : IUtf8SpanFormattable
    {
        value.TryFormat(output, out var written, default, CultureInfo.InvariantCulture);
        return written;
    }
}
