using System.Text;
using Primacy.Evidence;

namespace Primacy.Bench.Repairs;

/// <summary>Searches the WAL that Primacy has recorded.</summary>
internal static class RecordedWal
{
    const int PageBytes = 8192;

    /// <summary>
    /// Counts the marks that are in no WAL file below a directory, without using Primacy's WAL reader.
    /// </summary>
    public static int CountMissing(string directory, IEnumerable<string> marks)
    {
        using var content = new MemoryStream();
        var segments = Directory
            .GetFiles(directory, "0*", SearchOption.AllDirectories)
            .Where(path => Path.GetExtension(path) is not (".history" or ".new"));
        foreach (var segment in segments.Order(StringComparer.Ordinal).Select(Read))
        {
            // A page header may interrupt a mark. Unused pages start with zeros.
            for (var page = 0; page < segment.Length && segment[page + 1] != 0; page += PageBytes)
                content.Write(
                    segment.AsSpan(page, Math.Min(PageBytes, segment.Length - page))[(page == 0 ? 40 : 24)..]
                );
        }
        return marks.Count(mark => content.GetBuffer().AsSpan().IndexOf(Encoding.ASCII.GetBytes(mark)) < 0);
    }

    static byte[] Read(string path)
    {
        using var file = SegmentFile.Open(path);
        var content = new byte[file.Length];
        file.ReadExactly(content);
        return content;
    }
}
