namespace Primacy.Bench.SplitBrain;

/// <summary>
/// The result of one promotion: the time from the return of pg_promote to each webhook; negative if it arrived earlier.
/// </summary>
internal sealed record Round(int Number, int Promoted, TimeSpan Primacy, TimeSpan Prometheus);
