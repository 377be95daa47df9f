namespace Primacy.Export.Reading;

/// <summary>
/// A search for the WAL segment at which to start reading, as a distance back from the fork. The distance grows
/// fourfold (0, 1, 4, 16), so that a near page image costs little. Once a segment turns out to be removed, the search
/// bisects to the server's oldest segment. It does so by probes, because each reading goes all the way to the fork.
/// </summary>
/// <param name="farthest">The greatest distance that may be read.</param>
/// <param name="recorded">The distance at which a recording begins; 0 if there is none.</param>
internal sealed class BackwardSearch(long farthest, long recorded)
{
    const int Growth = 4;

    long _farthestRead = -1;
    long _farthestPresent = -1;
    long _nearestRemoved = farthest + 1;

    public bool IsOver => _farthestRead + 1 >= _nearestRemoved;

    /// <summary>True if the next step only has to find out whether its segment exists.</summary>
    public bool IsProbing => _nearestRemoved <= farthest && _farthestPresent + 1 < _nearestRemoved;

    public long NextDistance()
    {
        if (IsProbing)
            return (_farthestPresent + _nearestRemoved) / 2;
        // A recording begins at the checkpoint before the fork, so there is no need to search within it.
        var grown = _farthestRead == 0 && recorded > 0 ? recorded : Math.Max(Growth * _farthestRead, _farthestRead + 1);
        return Math.Min(grown, _nearestRemoved - 1);
    }

    public void MarkPresent(long distance) => _farthestPresent = Math.Max(_farthestPresent, distance);

    public void MarkRead(long distance) => MarkPresent(_farthestRead = distance);

    public void MarkRemoved(long distance)
    {
        _nearestRemoved = distance;
        // The server may have removed it after its probe.
        if (_farthestPresent >= distance)
            _farthestPresent = _farthestRead;
    }

    public void Stop() => _farthestRead = _nearestRemoved;
}
