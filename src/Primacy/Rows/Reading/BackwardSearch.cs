namespace Primacy.Rows.Reading;

/// <summary>
/// A search for the WAL segment at which to start reading, as a distance back from the fork. The distance grows
/// fourfold (0, 1, 4, 16), so that a near page image costs little. Once a segment turns out to be removed, the search
/// bisects between that one and the farthest that was read, and so ends at the server's oldest segment.
/// </summary>
/// <param name="farthest">The greatest distance that may be read.</param>
/// <param name="recorded">The distance at which a recording begins; 0 if there is none.</param>
internal sealed class BackwardSearch(long farthest, long recorded)
{
    const int Growth = 4;

    long _farthestRead = -1;
    long _nearestRemoved = farthest + 1;

    public bool IsOver => _farthestRead + 1 >= _nearestRemoved;

    public long NextDistance()
    {
        // A recording begins at the checkpoint before the fork, so there is no need to search within it.
        var recordingStart = Math.Min(recorded, farthest);
        if (_farthestRead == 0 && recordingStart > 0 && recordingStart < _nearestRemoved)
            return recordingStart;
        var grown = Math.Max(Growth * _farthestRead, _farthestRead + 1);
        var halfway = (_farthestRead + _nearestRemoved) / 2;
        return Math.Min(grown, halfway);
    }

    public void MarkRead(long distance) => _farthestRead = distance;

    public void MarkRemoved(long distance) => _nearestRemoved = distance;

    public void Stop() => _farthestRead = _nearestRemoved;
}
