using System.Text.Json.Nodes;

namespace Primacy.Lab.Kubernetes;

/// <summary>
/// The objects of a release of Bitnami's postgresql-ha chart, reduced to the fields that Primacy and the lab read. See
/// https://github.com/bitnami/charts/tree/main/bitnami/postgresql-ha.
/// </summary>
internal sealed record PostgresqlHaChart(int Port, string Password, KubernetesLabOptions Options)
{
    const string DatabasePart = "postgresql";
    const string PoolerPart = "pgpool";

    public string Namespace { get; } = "shop";

    public string Release { get; } = "orders";

    public int Replicas { get; } = 3;

    /// <summary>The name of the StatefulSet and of the Secret.</summary>
    public string Name => $"{Release}-postgresql-ha-postgresql";

    public string Pooler => $"{Release}-postgresql-ha-pgpool";

    public IReadOnlyList<string> Pods => [.. Enumerable.Range(0, Replicas).Select(i => $"{Name}-{i}")];

    public string Secret =>
        $$"""
            {
              "metadata": {{Metadata(Name, DatabasePart)}},
              "stringData": { "password": "{{Password}}", "repmgr-password": "{{Password}}" }
            }
            """;

    public IReadOnlyList<string> Services =>
        [
            Service($"{Name}-headless", DatabasePart, address: "None"),
            Service(Name, DatabasePart, address: ""),
            Service(Pooler, PoolerPart, address: ""),
        ];

    public string StatefulSet =>
        $$"""
            {
              "metadata": {{Metadata(Name, DatabasePart)}},
              "spec": {
                "replicas": {{Replicas}},
                "serviceName": "{{Name}}-headless",
                "podManagementPolicy": "Parallel",
                "selector": { "matchLabels": {{Labels(DatabasePart)}} },
                "template": {
                  "metadata": { "labels": {{Labels(DatabasePart)}} },
                  "spec": {
                    "automountServiceAccountToken": false,
                    "terminationGracePeriodSeconds": 30,
                    "containers": [{
                      "name": "postgresql",
                      "image": "bitnami/postgresql-repmgr:15",
                      "ports": {{ContainerPorts}},
                      "env": {{Variables}}
                    }]
                  }
                },
                "volumeClaimTemplates": [{
                  "metadata": { "name": "data" },
                  "spec": { "accessModes": ["ReadWriteOnce"], "resources": { "requests": { "storage": "8Gi" } } }
                }]
              }
            }
            """;

    /// <summary>A pgpool pod, which has a PostgreSQL port but is not an instance.</summary>
    public string PoolerPod =>
        $$"""
            {
              "metadata": {{Metadata($"{Pooler}-0", PoolerPart)}},
              "spec": {
                "automountServiceAccountToken": false,
                "containers": [{ "name": "pgpool", "image": "bitnami/pgpool:4", "ports": {{ContainerPorts}} }]
              }
            }
            """;

    string ContainerPorts => $$"""[{ "name": "postgresql", "containerPort": {{Port}} }]""";

    string Variables =>
        $$"""
            [
              { "name": "MY_POD_NAME", "valueFrom": { "fieldRef": { "fieldPath": "metadata.name" } } },
              { "name": "POSTGRES_PASSWORD", "valueFrom": {{FromSecret("password")}} },
              { "name": "REPMGR_PASSWORD", "valueFrom": {{FromSecret("repmgr-password")}} },
              { "name": "REPMGR_PARTNER_NODES", "value": "{{string.Join(',', Pods.Select(NetworkName))}}" },
              { "name": "REPMGR_PRIMARY_HOST", "value": "{{NetworkName(Pods[0])}}" },
              { "name": "REPMGR_NODE_NAME", "value": "$(MY_POD_NAME)" },
              { "name": "REPMGR_NODE_NETWORK_NAME", "value": "{{NetworkName("$(MY_POD_NAME)")}}" },
              { "name": "REPMGR_PORT_NUMBER", "value": "{{Port}}" },
              { "name": "REPMGR_CONNECT_TIMEOUT", "value": "5" },
              { "name": "REPMGR_RECONNECT_ATTEMPTS", "value": "{{Options.Reconnect.Attempts}}" },
              { "name": "REPMGR_RECONNECT_INTERVAL", "value": "{{Options.Reconnect.IntervalSeconds}}" }
            ]
            """;

    string Service(string name, string part, string address) =>
        $$"""
            {
              "metadata": {{Metadata(name, part)}},
              "spec": {
                "clusterIP": "{{address}}",
                "selector": {{Labels(part)}},
                "ports": [{ "name": "postgresql", "port": {{Port}} }]
              }
            }
            """;

    string FromSecret(string key) => $$"""{ "secretKeyRef": { "name": "{{Name}}", "key": "{{key}}" } }""";

    string NetworkName(string pod) => $"{pod}.{Name}-headless.{Namespace}.svc.cluster.local";

    string Metadata(string name, string part) => $$"""{ "name": "{{name}}", "labels": {{Labels(part)}} }""";

    string Labels(string part)
    {
        var labels = new JsonObject
        {
            ["app.kubernetes.io/name"] = "postgresql-ha",
            ["app.kubernetes.io/instance"] = Release,
            ["app.kubernetes.io/component"] = part,
            ["app.kubernetes.io/managed-by"] = "Helm",
            ["helm.sh/chart"] = "postgresql-ha-16.3.4",
        };
        if (part is DatabasePart)
            labels["role"] = "data";
        return labels.ToJsonString();
    }
}
