namespace Primacy.Peers.Stacks;

/// <summary>A PgBouncer on a host of a stack, which connects to one member.</summary>
internal static class PgBouncerProcess
{
    public static void Configure(ManagedStack stack, string host, string primary)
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
            server_login_retry = 1

            """
        );
    }

    public static Task StartAsync(StackHosts hosts, string host) =>
        hosts.StartAsync(host, "pgbouncer", "pgbouncer pgbouncer.ini");
}
