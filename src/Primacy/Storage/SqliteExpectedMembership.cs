using Microsoft.Data.Sqlite;
using Primacy.Kubernetes.Discovery;

namespace Primacy.Storage;

/// <summary>Stores the expected members of clusters that were discovered in Kubernetes.</summary>
internal sealed class SqliteExpectedMembership(JournalFile file) : IMembershipStore
{
    public EquatableArray<ExpectedCluster> Load() =>
        file.Read<EquatableArray<ExpectedCluster>>(connection =>
        {
            var instances = connection
                .Query(
                    """
                    SELECT preset, namespace, cluster, name, port, address, dns_name, stateful_set, gone_since
                    FROM discovered_instance ORDER BY preset, namespace, cluster, position
                    """,
                    row => (Key: KeyOf(row), Instance: InstanceOf(row))
                )
                .ToLookup(row => row.Key, row => row.Instance);
            var clusters = connection.Query(
                "SELECT preset, namespace, name, was_declared FROM discovered_cluster ORDER BY preset, namespace, name",
                row => (Key: KeyOf(row), WasDeclared: row.GetInt64(3) != 0)
            );
            return [.. clusters.Select(c => new ExpectedCluster(c.Key, [.. instances[c.Key]], c.WasDeclared))];
        });

    public void Save(IReadOnlyCollection<ExpectedCluster> changed, IReadOnlyCollection<ClusterKey> gone) =>
        file.Write(connection =>
        {
            foreach (var key in gone.Concat(changed.Select(cluster => cluster.Key)))
                Delete(connection, key);
            foreach (var cluster in changed)
                Insert(connection, cluster);
        });

    static void Delete(SqliteConnection connection, ClusterKey key) =>
        connection.Execute(
            $"""
            DELETE FROM discovered_cluster
            WHERE preset = {key.Preset} AND namespace = {key.Namespace} AND name = {key.Name};
            DELETE FROM discovered_instance
            WHERE preset = {key.Preset} AND namespace = {key.Namespace} AND cluster = {key.Name}
            """
        );

    static void Insert(SqliteConnection connection, ExpectedCluster cluster)
    {
        var key = cluster.Key;
        connection.Execute(
            $"INSERT INTO discovered_cluster VALUES ({key.Preset}, {key.Namespace}, {key.Name}, {cluster.WasDeclared})"
        );
        foreach (var (position, instance) in cluster.Instances.Index())
            connection.Execute(
                $"""
                INSERT INTO discovered_instance (preset, namespace, cluster, position, name, port,
                    address, dns_name, stateful_set, gone_since)
                VALUES ({key.Preset}, {key.Namespace}, {key.Name}, {position}, {instance.Name}, {instance.Port},
                    {instance.Address}, {instance.DnsName}, {instance.StatefulSet}, {instance.GoneSince})
                """
            );
    }

    static ClusterKey KeyOf(SqliteDataReader row) => new(row.GetString(0), row.GetString(1), row.GetString(2));

    static ExpectedInstance InstanceOf(SqliteDataReader row) =>
        new(row.GetString(3), row.GetInt32(4))
        {
            Address = row.Text(5),
            DnsName = row.Text(6),
            StatefulSet = row.Text(7),
            GoneSince = row.TimeOrNull(8),
        };
}
