using Primacy.Export.Reading;
using Xunit;

namespace Primacy.Tests.Export;

public sealed class BackwardSearchTests
{
    /// <param name="tries">The distances, with a question mark for those that are only probed.</param>
    [Theory]
    [InlineData(64, 0, 5, "0 1 4 16 10? 7? 5? 6? 5")]
    [InlineData(64, 9, 9, "0 9 36 22? 15? 12? 10?")]
    [InlineData(64, 9, 2, "0 9 4? 2? 3? 2")]
    [InlineData(900, 0, 120, "0 1 4 16 64 256 160? 112? 136? 124? 118? 121? 119? 120? 120")]
    [InlineData(130, 0, 130, "0 1 4 16 64 130")]
    [InlineData(3, 9, 9, "0 3")]
    [InlineData(0, 0, 9, "0")]
    public void Search_WithoutACheckpoint_EndsAtTheOldestSegment(int farthest, int recorded, int oldest, string tries)
    {
        var search = new BackwardSearch(farthest, recorded);
        List<string> distances = [];

        while (!search.IsOver && distances.Count < 20)
        {
            var distance = search.NextDistance();
            distances.Add(search.IsProbing ? $"{distance}?" : $"{distance}");
            if (distance > oldest)
                search.MarkRemoved(distance);
            else if (search.IsProbing)
                search.MarkPresent(distance);
            else
                search.MarkRead(distance);
        }

        Assert.Equal(tries, string.Join(' ', distances));
    }
}
