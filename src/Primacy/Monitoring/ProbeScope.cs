namespace Primacy.Monitoring;

/// <summary>The part of a server's state that a probe reads. The rest is carried over from an earlier result.</summary>
internal enum ProbeScope
{
    /// <summary>
    /// Role, timeline, position and WAL receiver. Everything is read if these have changed, and the details every few
    /// seconds.
    /// </summary>
    Position,

    /// <summary>
    /// Everything except the number of clients, which may be some seconds old. A slow server is not asked for details
    /// every time.
    /// </summary>
    Details,

    /// <summary>The details, and on a primary the rollbacks, which show clients that fail at a fence.</summary>
    Rollbacks,

    Everything,
}
