using System.CommandLine;
using Primacy.Configuration;

namespace Primacy.Cli;

/// <summary><c>primacy watch</c> runs the service.</summary>
internal static class WatchCommand
{
    static readonly Argument<string[]> Connections = SharedOptions.Connection(
        "A libpq connection string that lists the servers of a cluster. Repeat it for further clusters."
    );

    static readonly Option<string?> State = new("--state")
    {
        Description =
            "Store the journal in this directory. Default: $STATE_DIRECTORY, else /var/lib/primacy for root, else "
            + "~/.local/state/primacy.",
        HelpName = "DIR",
    };

    static readonly Option<string[]> Webhook = new("--webhook")
    {
        Description = "Send alerts to this URL in Alertmanager's webhook format. May be repeated.",
        HelpName = "URL",
    };

    static readonly Option<string?> Listen = new("--listen")
    {
        Description = "Serve the web UI, API and metrics at this address. Default: 127.0.0.1:9432.",
        HelpName = "ADDR:PORT|none",
    };

    static readonly Option<string?> WebConfigFile = new("--web-config-file", "--web.config.file")
    {
        Description =
            "Read TLS and basic authentication settings from this file, in the format of Prometheus exporters.",
        HelpName = "FILE",
    };

    static readonly Option<string?> Interval = new("--interval")
    {
        Description = "Set the time between probes, 50ms to 1h. Default: 200ms.",
        HelpName = "TIME",
    };

    const string Examples = """
        primacy watch 'host=db1,db2,db3 user=primacy'
            Monitor a cluster. The web UI is at http://127.0.0.1:9432.
        primacy watch --name orders 'host=db1,db2' --name stock postgresql://primacy@s1,s2/
            Monitor two clusters and name them orders and stock.
        primacy watch 'host=db1,db2' --webhook http://alerts:9093/hook --listen :9432
            Send alerts to a webhook, and serve the web UI and metrics on all interfaces.
        primacy watch --config /etc/primacy/primacy.yaml
            Monitor the clusters of a configuration file. Send SIGHUP to reload it.
        """;

    static readonly HelpSection Rights = new(
        "Privileges",
        """
        The role must be able to log in and be a member of pg_monitor. With REPLICATION, Primacy reads the WAL of two
        primaries to find their fork and the transactions of each side:
        CREATE ROLE primacy LOGIN REPLICATION PASSWORD '...' IN ROLE pg_monitor;
        """
    );

    static readonly HelpSection Inherited = new(
        "Environment of postgres_exporter",
        """
        Without CONNINFO and --config, the servers are read from DATA_SOURCE_NAME or DATA_SOURCE_URI, and the metrics
        settings from PG_EXPORTER_... variables. The log lists the variables that were used.
        """
    );

    public static Command Create(CliServices services) =>
        new CliCommand(
            "watch",
            "Run the service: monitor clusters, send alerts and save lost commits.",
            Examples,
            Rights,
            SharedOptions.Connections,
            Inherited
        )
        {
            Arguments = { Connections },
            Options =
            {
                SharedOptions.Config,
                SharedOptions.Name,
                State,
                Webhook,
                Listen,
                WebConfigFile,
                SharedOptions.Patroni,
                Interval,
                SharedOptions.Timeout,
            },
            Action = new CommandAction(RunAsync, services),
        };

    static Task<int> RunAsync(CommandCall call)
    {
        var settings = SharedOptions.ReadSettings(call, Connections) with
        {
            State = call.GetValue(State),
            Webhooks = call.GetValue(Webhook) ?? [],
            Listen = call.GetValue(Listen),
            WebConfigFile = call.GetValue(WebConfigFile),
            Interval = call.GetValue(Interval),
        };
        return call.Services.Watch(new ConfigurationSource(settings, call.Services.Environment), call.Cancellation);
    }
}
