using System.Buffers;
using System.Runtime.InteropServices;

namespace Primacy.Metrics.Exposition;

/// <summary>
/// Builds one batch of samples after the other. As long as samples are added in the same order as for the previous
/// batch, only their values are stored. Not thread-safe.
/// </summary>
internal sealed class SampleBatchBuilder(CommonLabels common)
{
    /// <summary>The layout of the previous batch.</summary>
    SeriesLayout _shape = SeriesLayout.Empty;

    /// <summary>The number of samples that match the previous batch, and their values.</summary>
    int _matching;
    double[] _values = [];

    /// <summary>Takes over all samples as soon as one differs from the previous batch.</summary>
    SeriesLayoutBuilder? _builder;

    public int Count => _builder?.Count ?? _matching;

    /// <summary>Adds a sample. Returns false if the family already has one with the same labels.</summary>
    /// <param name="value">The value; NaN if there is none.</param>
    /// <param name="labels">The values of the family's labels, in their order; null equals an empty value.</param>
    public bool Add(MetricFamily family, double value, params ReadOnlySpan<string?> labels)
    {
        if (_builder is null && _shape.Matches(_matching, family, labels))
        {
            if (_matching == 0)
                _values = new double[_shape.Count];
            _values[_shape.PlaceOf(_matching++)] = value;
            return true;
        }
        return Builder().Add(family, SeriesPart.Value, 0, value, labels);
    }

    /// <summary>Adds a histogram. The "+Inf" bucket is added automatically.</summary>
    /// <param name="buckets">The cumulative counts by upper bound, in ascending order.</param>
    /// <param name="labels">The values of the family's labels, in their order.</param>
    public bool AddHistogram(
        MetricFamily family,
        ReadOnlySpan<KeyValuePair<double, double>> buckets,
        double sum,
        double count,
        params ReadOnlySpan<string?> labels
    )
    {
        var builder = Builder();
        var isFirst = true;
        foreach (var (bound, observations) in buckets)
        {
            if (double.IsPositiveInfinity(bound))
                continue;
            if (!isFirst)
                builder.AddToLast(SeriesPart.Bucket, bound, observations);
            else if (!builder.Add(family, SeriesPart.Bucket, bound, observations, labels))
                return false;
            isFirst = false;
        }
        if (!isFirst)
            builder.AddToLast(SeriesPart.Bucket, double.PositiveInfinity, count);
        else if (!builder.Add(family, SeriesPart.Bucket, double.PositiveInfinity, count, labels))
            return false;
        builder.AddToLast(SeriesPart.Sum, 0, sum);
        builder.AddToLast(SeriesPart.Count, 0, count);
        return true;
    }

    public void Truncate(int count)
    {
        if (_builder is { } builder)
            builder.Truncate(count);
        else
            _matching = count;
    }

    /// <summary>Returns the batch and starts the next one.</summary>
    public SampleBatch Build()
    {
        var batch =
            _builder is null && _matching == _shape.Count ? new SampleBatch(_shape, _values) : Builder().Build();
        (_shape, _builder, _matching, _values) = (batch.Shape, null, 0, []);
        return batch;
    }

    /// <summary>
    /// Returns the builder for a new layout, which starts with the samples that matched the previous one.
    /// </summary>
    SeriesLayoutBuilder Builder()
    {
        if (_builder is { } current)
            return current;
        var builder = new SeriesLayoutBuilder(common);
        for (var i = 0; i < _matching; i++)
            builder.Add(_shape.FamilyOf(i), SeriesPart.Value, 0, _values[_shape.PlaceOf(i)], _shape.LabelsOf(i));
        return _builder = builder;
    }
}

/// <summary>A series in the order in which samples were added.</summary>
/// <param name="Texts">The index of its first label value.</param>
/// <param name="Form">Its encoded labels and part.</param>
internal readonly record struct AddedSeries(MetricFamily Family, int Texts, SeriesEntry Form);

/// <summary>
/// Builds the layout and the values of a batch whose series differ from the previous one. Rejects duplicate series.
/// </summary>
internal sealed class SeriesLayoutBuilder : IEqualityComparer<int>
{
    readonly CommonLabels _common;
    readonly List<AddedSeries> _added = [];
    readonly List<double> _values = [];
    readonly List<string?> _labelValues = [];
    readonly ArrayBufferWriter<byte> _labels = new();

    /// <summary>The index of each series, compared by family and labels through this object.</summary>
    readonly HashSet<int> _series;

    public SeriesLayoutBuilder(CommonLabels common)
    {
        _common = common;
        _series = new(this);
    }

    public int Count => _added.Count;

    /// <summary>Adds a sample. Returns false if there is one with the same family and labels.</summary>
    public bool Add(MetricFamily family, SeriesPart part, double bound, double value, ReadOnlySpan<string?> labels)
    {
        if (labels.Length != family.Labels.Count)
            throw new ArgumentException($"{family.Name} has {family.Labels.Count} labels", nameof(labels));
        if (_added.Count > 0 && HasLabelsOfLast(family, labels))
        {
            // The columns of a row become samples of several families with the same labels.
            _added.Add(_added[^1] with { Family = family });
        }
        else
        {
            var (texts, start) = (_labelValues.Count, _labels.WrittenCount);
            _labelValues.AddRange(labels);
            _common.Write(_labels, family, labels);
            // The text of a rejected sample stays in the buffer, which is rare and harmless.
            var form = new SeriesEntry(start, _labels.WrittenCount - start, part, bound);
            _added.Add(new AddedSeries(family, texts, form));
        }
        var index = _added.Count - 1;
        _added[index] = _added[index] with { Form = _added[index].Form with { Part = part, Bound = bound } };
        if (!_series.Add(index))
        {
            _added.RemoveAt(index);
            return false;
        }
        _values.Add(value);
        return true;
    }

    public void AddToLast(SeriesPart part, double bound, double value)
    {
        var last = _added[^1];
        _added.Add(last with { Form = last.Form with { Part = part, Bound = bound } });
        _values.Add(value);
    }

    public void Truncate(int count)
    {
        for (var i = count; i < _added.Count; i++)
            _series.Remove(i);
        _added.RemoveRange(count, _added.Count - count);
        _values.RemoveRange(count, _values.Count - count);
    }

    public SampleBatch Build()
    {
        var shape = new SeriesLayout(
            CollectionsMarshal.AsSpan(_added),
            [.. _labelValues],
            _labels.WrittenSpan.ToArray()
        );
        var values = new double[_values.Count];
        for (var i = 0; i < values.Length; i++)
            values[shape.PlaceOf(i)] = _values[i];
        return new SampleBatch(shape, values);
    }

    bool IEqualityComparer<int>.Equals(int x, int y) =>
        _added[x].Family.Name == _added[y].Family.Name && EncodedLabels(x).SequenceEqual(EncodedLabels(y));

    int IEqualityComparer<int>.GetHashCode(int index)
    {
        var hash = new HashCode();
        hash.Add(_added[index].Family.Name);
        hash.AddBytes(EncodedLabels(index));
        return hash.ToHashCode();
    }

    ReadOnlySpan<byte> EncodedLabels(int index)
    {
        var form = _added[index].Form;
        return _labels.WrittenSpan.Slice(form.Start, form.Length);
    }

    bool HasLabelsOfLast(MetricFamily family, ReadOnlySpan<string?> labels)
    {
        var last = _added[^1];
        return ReferenceEquals(last.Family.Labels, family.Labels)
            && CollectionsMarshal.AsSpan(_labelValues).Slice(last.Texts, labels.Length).SequenceEqual(labels);
    }
}
