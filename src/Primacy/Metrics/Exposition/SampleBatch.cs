namespace Primacy.Metrics.Exposition;

/// <summary>
/// An immutable batch of samples with encoded labels, so that writing a page is copying. Consecutive batches with the
/// same series share their layout.
/// </summary>
internal sealed class SampleBatch(SeriesLayout shape, double[] values)
{
    public static SampleBatch Empty { get; } = new(SeriesLayout.Empty, []);

    public SeriesLayout Shape => shape;

    public ReadOnlySpan<MetricFamily> Families => shape.Families;

    /// <summary>Returns the values of a family, in the order of its series.</summary>
    public ReadOnlySpan<double> Values(int family) => values.AsSpan(shape.Range(family));
}

/// <summary>
/// A series of a batch. Its labels are a section of the layout's text, which avoids an object for each series.
/// </summary>
internal readonly record struct SeriesEntry(int Start, int Length, SeriesPart Part, double Bound);

/// <summary>The part of a metric family that a series belongs to.</summary>
internal enum SeriesPart : byte
{
    Value,
    Bucket,
    Sum,
    Count,
}

/// <summary>
/// The series of a batch, sorted by family, with encoded labels. A server usually returns the same series at every
/// scrape, so the layout is created once and reused.
/// </summary>
internal sealed class SeriesLayout
{
    readonly MetricFamily[] _families;

    /// <summary>The end index of each family's series.</summary>
    readonly int[] _ends;
    readonly SeriesEntry[] _forms;
    readonly byte[] _labels;

    /// <summary>
    /// The series in the order in which they were added: family, sorted index, and start of the label values.
    /// </summary>
    readonly MetricFamily[] _added;
    readonly int[] _indexes;
    readonly int[] _texts;
    readonly string?[] _values;

    /// <summary>Sorts the added series by family.</summary>
    public SeriesLayout(ReadOnlySpan<AddedSeries> arrivals, string?[] values, byte[] labels)
    {
        (_labels, _values) = (labels, values);
        (_added, _texts) = (new MetricFamily[arrivals.Length], new int[arrivals.Length]);
        (_indexes, _forms) = (new int[arrivals.Length], new SeriesEntry[arrivals.Length]);
        var counts = new SortedDictionary<string, (MetricFamily Family, int Count)>(StringComparer.Ordinal);
        for (var i = 0; i < arrivals.Length; i++)
        {
            (_added[i], _texts[i]) = (arrivals[i].Family, arrivals[i].Texts);
            var known = counts.GetValueOrDefault(_added[i].Name, (Family: _added[i], Count: 0));
            counts[_added[i].Name] = (known.Family, known.Count + 1);
        }
        _families = [.. counts.Values.Select(one => one.Family)];
        _ends = new int[_families.Length];
        var next = new Dictionary<string, int>(_families.Length);
        var end = 0;
        foreach (var (family, count) in counts.Values)
        {
            next[family.Name] = end;
            _ends[next.Count - 1] = end += count;
        }
        for (var i = 0; i < arrivals.Length; i++)
        {
            var index = next[_added[i].Name]++;
            (_indexes[i], _forms[index]) = (index, arrivals[i].Form);
        }
    }

    public static SeriesLayout Empty { get; } = new([], [], []);

    public int Count => _forms.Length;

    /// <summary>The metric families, sorted by name.</summary>
    public ReadOnlySpan<MetricFamily> Families => _families;

    public Range Range(int family) => (family == 0 ? 0 : _ends[family - 1]).._ends[family];

    public ReadOnlySpan<SeriesEntry> Forms(int family) => _forms.AsSpan(Range(family));

    public ReadOnlySpan<byte> Labels(in SeriesEntry form) => _labels.AsSpan(form.Start, form.Length);

    /// <summary>Returns the sorted index of the nth added series.</summary>
    public int PlaceOf(int added) => _indexes[added];

    public MetricFamily FamilyOf(int added) => _added[added];

    /// <summary>Returns the label values of the nth added series.</summary>
    public ReadOnlySpan<string?> LabelsOf(int added) => _values.AsSpan(_texts[added], _added[added].Labels.Count);

    /// <summary>
    /// True if the nth added series has this family and these labels, and is not part of a histogram.
    /// </summary>
    public bool Matches(int added, MetricFamily family, ReadOnlySpan<string?> labels)
    {
        if (added >= _added.Length || !ReferenceEquals(_added[added], family) || family.Kind is MetricType.Histogram)
            return false;
        var known = _values.AsSpan(_texts[added]);
        for (var i = 0; i < labels.Length; i++)
        {
            // Usually the same string instance, which compares fast.
            if (known[i] != labels[i])
                return false;
        }
        return true;
    }
}
