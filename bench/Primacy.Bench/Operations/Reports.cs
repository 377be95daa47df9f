using System.Collections.Concurrent;
using Primacy.Peers.Stacks;

namespace Primacy.Bench.Operations;

/// <summary>Keeps a long report running on a standby. Each one checks the books in its snapshot.</summary>
internal sealed class Reports(Site site) : IDisposable
{
    const string Report = $"{Shop.Imbalances} UNION ALL SELECT 'slept' FROM pg_sleep(8) WHERE random() < 0";

    bool _hasEnded;

    public double LastFinishedAt { get; private set; }

    public ConcurrentQueue<string> Imbalances { get; } = new();

    public void Start() => _ = RunAsync();

    public void Dispose() => _hasEnded = true;

    async Task RunAsync()
    {
        for (; !_hasEnded; await site.DelayAsync(1))
        {
            try
            {
                if (site.Shop.IsClosed)
                    continue;
                foreach (var line in await site.Stack.QueryAsync(site.Standbys[0], Report, Site.Database))
                    Imbalances.Enqueue(line);
                LastFinishedAt = Timeline.Now;
            }
            catch (Exception e) when (StackHosts.IsConnectionError(e))
            {
                // Restarts, promotions and conflicts with the replay may end a report.
            }
        }
    }
}
