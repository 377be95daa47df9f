using System.Globalization;

namespace Primacy.Peers.Kubernetes;

/// <summary>The commits and reads of the clients in <c>eng/node/postgresql-ha/application</c>.</summary>
internal sealed class ApplicationLog(string directory)
{
    /// <summary>The time by which a streaming standby may lag on a busy machine.</summary>
    static readonly TimeSpan LagMax = TimeSpan.FromSeconds(10);

    readonly ClientLog[] _writers = [new($"{directory}/long-lived"), new($"{directory}/reconnecting")];
    readonly ClientLog _reader = new($"{directory}/reader");

    /// <summary>Returns the acknowledged rows after a time, oldest first.</summary>
    public (long Mark, long Standbys, DateTimeOffset At)[] Commits(DateTimeOffset since = default) =>
        [
            .. from writer in _writers
            from line in writer.Read()
            where TimeOf(line.Mark) > since
            orderby line.Mark
            select (line.Mark, line.Value, TimeOf(line.Mark)),
        ];

    /// <summary>Checks whether each of the three clients has got an answer after a time.</summary>
    public bool HasServedAll(DateTimeOffset since) =>
        _writers.Append(_reader).All(client => client.Read() is [.., var last] && TimeOf(last.Mark) > since);

    /// <summary>Counts the reads that have returned a row of the abandoned branch, or have lacked an old row.</summary>
    public int CountStaleReads(DateTimeOffset since, IReadOnlySet<long> abandoned)
    {
        long[] kept = [.. Commits().Select(one => one.Mark).Where(mark => !abandoned.Contains(mark))];
        return _reader.Read().Count(read => TimeOf(read.Mark) > since && IsStale(TimeOf(read.Mark), read.Value));

        bool IsStale(DateTimeOffset at, long newest)
        {
            var found = Array.BinarySearch(kept, newest);
            var next = found < 0 ? ~found : found + 1;
            return abandoned.Contains(newest) || (next < kept.Length && at - TimeOf(kept[next]) > LagMax);
        }
    }

    /// <summary>A mark counts tenths of microseconds, as ticks do.</summary>
    public static DateTimeOffset TimeOf(long mark) => DateTimeOffset.UnixEpoch.AddTicks(mark);

    public static long Number(string text) => long.Parse(text, CultureInfo.InvariantCulture);

    /// <summary>A growing file of ASCII lines, each of which is parsed once.</summary>
    sealed class ClientLog(string path)
    {
        readonly List<(long Mark, long Value)> _lines = [];
        long _position;

        public List<(long Mark, long Value)> Read()
        {
            if (!File.Exists(path))
                return _lines;
            using var file = File.OpenText(path);
            file.BaseStream.Position = _position;
            // The last line is still being written.
            foreach (var line in file.ReadToEnd().Split('\n')[..^1])
            {
                _position += line.Length + 1;
                if (line.Split(' ') is [var mark, var value])
                    _lines.Add((Number(mark), Number(value)));
            }
            return _lines;
        }
    }
}
