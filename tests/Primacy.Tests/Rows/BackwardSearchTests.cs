using Primacy.Rows.Reading;
using Xunit;

namespace Primacy.Tests.Rows;

public sealed class BackwardSearchTests
{
    [Theory]
    [InlineData(64, 0, 5, "0 1 4 16 10 7 5 6")]
    [InlineData(64, 9, 9, "0 9 36 22 15 12 10")]
    [InlineData(64, 9, 2, "0 9 1 4 2 3")]
    [InlineData(3, 9, 9, "0 3")]
    [InlineData(0, 0, 9, "0")]
    public void Search_WithoutACheckpoint_EndsAtTheOldestSegment(int farthest, int recorded, int oldest, string tries)
    {
        var search = new BackwardSearch(farthest, recorded);
        List<long> distances = [];

        while (!search.IsOver && distances.Count < 20)
        {
            var distance = search.NextDistance();
            distances.Add(distance);
            if (distance <= oldest)
                search.MarkRead(distance);
            else
                search.MarkRemoved(distance);
        }

        Assert.Equal(tries, string.Join(' ', distances));
    }
}
