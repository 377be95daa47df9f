using Primacy.Monitoring;
using Primacy.Notifications;
using Primacy.Notifications.Muting;
using Primacy.Repair;
using Primacy.Saving.Copies;
using Primacy.Saving.Exporting;
using Primacy.Storage;
using Primacy.Timelines;
using Primacy.Web.Api;
using Primacy.Web.Live;

namespace Primacy.Hosting;

internal static class JournalServices
{
    public static void Add(IServiceCollection services, SqliteJournal journal)
    {
        services.AddSingleton(journal);
        services.AddSingleton(provider => new JournalWriterRegistry(
            journal,
            provider.GetRequiredService<Outbox>().DeliverUnjournaled,
            provider.GetRequiredService<TimeProvider>(),
            provider.GetRequiredService<ILogger<JournalWriter>>(),
            provider.GetRequiredService<LossRegistry>()
        )
        {
            ListCopies = cluster => provider.GetRequiredService<CopyCatalog>().List(cluster),
        });
        services.AddSingleton(provider =>
        {
            var losses = new LossRegistry(
                ActivatorUtilities.CreateInstance<MirroredLossStore>(
                    provider,
                    journal,
                    Path.GetDirectoryName(journal.File.Path)!
                ),
                events => provider.GetRequiredService<Outbox>().DeliverUnjournaled(events),
                provider.GetRequiredService<TimeProvider>(),
                provider.GetRequiredService<ILogger<LossRegistry>>()
            );
            losses.Synchronize();
            return losses;
        });
        services.AddSingleton<IDeliveryStore>(journal.Deliveries);
        services.AddSingleton<CurrentIncidents>();
        services.AddSingleton<IncidentHistory>(provider => provider.GetRequiredService<CurrentIncidents>().List);
        services.AddSingleton<IncidentLookup>(provider => provider.GetRequiredService<CurrentIncidents>().Find);
        services.AddSingleton<IMuteStore>(journal.Mutes);
        services.AddSingleton<IRepairStore>(journal.Repairs);
        services.AddSingleton<IDivergenceStore>(journal.Divergences);
        services.AddSingleton<IIncidentHistory>(journal.History);
        services.AddSingleton<ClusterHistory>(journal.ViewAt);
        services.AddSingleton<RoleHistory>(journal.History.Roles);
        services.AddSingleton<DeliveryHistory>(journal.Deliveries.Records);
    }
}
