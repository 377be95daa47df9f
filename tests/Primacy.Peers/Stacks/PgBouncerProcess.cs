namespace Primacy.Peers.Stacks;

/// <summary>A PgBouncer on a host of a stack, which connects to one member.</summary>
internal static class PgBouncerProcess
{
    /// <param name="limit">The connections that all roles share in a database; null for PgBouncer's defaults.</param>
    public static void Configure(ManagedStack stack, string host, string primary, int? limit = null)
    {
        stack.Hosts.Write(
            host,
            "users",
            string.Concat(stack.RouterLogins.Select(one => $"\"{one.Key}\" \"{one.Value}\"\n"))
        );
        stack.Hosts.Write(
            host,
            "pgbouncer.ini",
            $"""
            [databases]
            * = host={stack.Hosts.Address(primary)}
            [pgbouncer]
            listen_addr = *
            listen_port = {ManagedStack.RouterPort}
            unix_socket_dir =
            auth_type = scram-sha-256
            auth_file = users
            pool_mode = transaction
            default_pool_size = {limit ?? 20}
            max_db_connections = {limit ?? 0}
            server_login_retry = 1

            """
        );
    }

    public static Task StartAsync(StackHosts hosts, string host) =>
        hosts.StartAsync(host, "pgbouncer", "pgbouncer pgbouncer.ini");
}
