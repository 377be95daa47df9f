using Primacy.Lab;
using Primacy.Monitoring;
using Primacy.Postgres;
using Primacy.Topology;

namespace Primacy.Bench;

/// <summary>
/// Converts a lab server to the configuration of a monitored instance, with the monitoring role of the lab.
/// </summary>
internal static class LabInstanceOptions
{
    public static InstanceOptions For(LabCluster lab, LabInstance instance) =>
        new(
            new Instance(new InstanceId(instance.Name), instance.Host, instance.Port),
            new ConnectionSettings
            {
                Host = instance.Host,
                Port = instance.Port,
                User = LabCluster.MonitorRole,
                Password = lab.Password,
            }
        );
}
