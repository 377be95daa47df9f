using Primacy.Web.Live;
using Xunit;

namespace Primacy.Tests.Web;

public sealed class StreamLimitTests
{
    [Fact]
    public void ReaderWithManyStreams_LeavesSomeToOthers()
    {
        var limit = new StreamLimit(8);
        var greedy = Open(limit, "a");

        Assert.Equal(4, greedy.Count);
        Assert.Equal(2, Open(limit, "b").Count);
        Assert.Single(Open(limit, "c"));

        greedy.ForEach(stream => stream.Dispose());
        Assert.Equal(2, Open(limit, "c").Count);
    }

    /// <summary>Opens as many streams as a reader gets.</summary>
    static List<IDisposable> Open(StreamLimit limit, string reader)
    {
        var open = new List<IDisposable>();
        while (limit.TryOpen(reader) is { } stream)
            open.Add(stream);
        return open;
    }
}
