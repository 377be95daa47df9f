using System.CommandLine;
using Primacy.Analysis;
using Primacy.Configuration;

namespace Primacy.Cli;

/// <summary><c>primacy config check</c> prints all errors of a configuration file.</summary>
internal static class ConfigCommand
{
    static readonly Argument<string> File = new("FILE") { Description = "The configuration file, in YAML." };

    static readonly Option<bool> Connect = new("--connect")
    {
        Description = "Also connect to every server, and check that the configured repairs would work.",
    };

    static readonly HelpSection Examples = new(
        "Examples",
        """
        primacy config check primacy.yaml
            Print every error with its line and column. Exit with 0 if there are none, else with 1.
        """
    );

    static readonly HelpSection Smallest = new(
        "Minimal file",
        """
        notify:
          - webhook: http://alerts:9093/hook
        clusters:
          - name: orders
            connection: host=db1,db2,db3 user=primacy
        """
    );

    static readonly HelpSection Keys = new(
        "Keys",
        """
        listen: 127.0.0.1:9432           address of the web UI, API and metrics, or none
        webConfigFile: web.yaml          its TLS and passwords, in the format of Prometheus exporters
        state: /var/lib/primacy          directory of the journal
        notify: [{webhook: URL}]         webhooks that receive all alerts
        receivers: [{name: N, slack: URL}]
                                         further receivers: webhook, alertmanager, slack, teams,
                                         mattermost, discord, telegram, pagerDuty,
                                         jiraServiceManagement, opsgenie, email, command or http
        routes: [{clusters: or*, severity: critical, receivers: N, repeat: 1h}]
                                         alerts by receiver; without routes, all receive everything
        externalUrl: URL                 URL of the web UI, for links in notifications
        defaults:                        settings that clusters inherit
        clusters:                        a list; each cluster has a name and either
          connection: CONNINFO           a libpq connection string, or
          instances: [db1, db2:5433, {name: third, host: db3, port: 5434}], or
          host: db1,db2                  and, optionally, also under defaults:
          port, user, database, password, passwordFile, passFile, sslmode, sslrootcert, sslcert, sslkey
          interval: 200ms                time between probes
          timeout: 2s                    timeout of a probe
          switchoverTolerance: 5s        longest expected duration of a switchover
          keepFiringFor: 5s              time without the condition before an incident resolves
          for: {no-primary: 10s}         time with the condition before an incident fires;
                                         both accept one duration, or durations by verdict
        Relative paths are relative to the directory of the file.
        """
    );

    public static Command Create(CliServices services)
    {
        var check = new CliCommand("check", "Validate a configuration file.", Examples, Smallest, Keys)
        {
            File,
            Connect,
        };
        check.SetAction((arguments, cancellation) => CheckAsync(arguments, services, cancellation));
        return new CliCommand("config", "Validate configuration files.", Examples) { check };
    }

    static async Task<int> CheckAsync(ParseResult arguments, CliServices services, CancellationToken cancellation)
    {
        var path = arguments.GetRequiredValue(File);
        var settings = new CommandLineSettings { ConfigFile = path };
        if (services.Load(settings, arguments.InvocationConfiguration.Error) is not { } options)
            return ExitCodes.Failed;
        var instances = options.Clusters.Sum(c => c.Instances.Count);
        arguments.InvocationConfiguration.Output.WriteLine(
            $"{path} is valid: {HumanReadable.Count(options.Clusters.Count, "cluster")}, "
                + $"{HumanReadable.Count(instances, "instance")}"
        );
        var screen = new ConsoleOutput(arguments.InvocationConfiguration.Output);
        if (options.Kubernetes is not null && arguments.GetValue(Connect))
            screen.Line(
                "Clusters in Kubernetes are not checked here. List them with 'primacy discover', and check each with "
                    + "'primacy plan CLUSTER --readiness'."
            );
        return
            !arguments.GetValue(Connect)
            || await RepairReadinessOutput.CheckAsync(screen, options, services.Time, cancellation)
            ? ExitCodes.Success
            : ExitCodes.Failed;
    }
}
