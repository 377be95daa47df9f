using Microsoft.Extensions.DependencyInjection;
using Primacy.Hosting;
using Primacy.Incidents;
using Primacy.Monitoring;
using Primacy.Repair;
using Primacy.Saving.Exporting;
using Primacy.Storage;
using Primacy.Timelines;

namespace Primacy.Tests;

/// <summary>Shortcuts to the parts of a service that tests inspect.</summary>
static class ServiceParts
{
    extension(WatchHost host)
    {
        public SnapshotFeed Feed => host.Services.GetRequiredService<SnapshotFeed>();

        public RepairCoordinator Repairs => host.Services.GetRequiredService<RepairCoordinator>();

        public DivergenceMonitor Divergences => host.Services.GetRequiredService<DivergenceMonitor>();
    }

    public static IReadOnlyList<Incident> Incidents(this SqliteJournal journal, bool includeResolved, int limit) =>
        journal.Incidents(new IncidentFilter(includeResolved ? IncidentState.All : IncidentState.Open), limit);
}
