using System.Text.Encodings.Web;
using System.Text.Json;
using Primacy.Configuration.Yaml;
using Primacy.Postgres;
using Primacy.Programs;
using Primacy.Repair;

namespace Primacy.Configuration.Setup;

/// <summary>The text of a new configuration, and of a new cluster.</summary>
internal static class SetupTemplate
{
    public const string RepairRole = "primacy_repair";

    /// <summary>The database that init creates for Primacy's own sessions, if the configuration names it.</summary>
    public const string OwnDatabase = "primacy";

    public static string RepairPasswordOf(string cluster) => $"{cluster}-repair.password";

    public static string ForFile(ClusterSurvey survey, SetupChoices choices)
    {
        var kind = choices.Webhook?.Host is WebhookReader.SlackHost ? "slack" : "webhook";
        var (off, url) = (choices.Webhook is null ? "# " : "", Quote(choices.Webhook?.OriginalString ?? "URL"));
        // The setting is for all clusters. Without it, each one follows its own mode.
        var splits =
            choices.ReadsRows == (choices.Mode is not "observe")
                ? ""
                : $"\nsplits: {{ exportRows: {(choices.ReadsRows is true ? "true" : "false")} }}";
        return $$"""
            # After a change: primacy config check --connect FILE, then systemctl reload primacy
            listen: 127.0.0.1:9432
            externalUrl: http://localhost:9432   # the beginning of links in alerts
            web: { tokens: [{ name: admin, file: admin.token }] }
            {{off}}receivers: [{ name: on-call, {{kind}}: {{url}} }]{{splits}}
            clusters:
              {{ForCluster(survey, choices).ReplaceLineEndings("\n  ")}}

            """;
    }

    public static string ForCluster(ClusterSurvey survey, SetupChoices choices)
    {
        var (name, _, mode, _, sequences, address) = choices;
        var primary = survey.Primary;
        var tls =
            from key in (string[])["sslmode", "sslrootcert"]
            let value = Conninfo.Find(Conninfo.Write(primary.Login), key)
            where value is not (null or "prefer")
            select $"\n  {key}: {Quote(value)}";
        var members = survey.Members.Select(one => $"\n    - {EntryOf(survey, one)}");
        var urls = survey.Members.Select(one => Quote($"{new UriBuilder("http", one.Host, 8008)}")).Distinct();
        var managers =
            primary["has_patroni"] is "t" ? $"managers: {{ patroni: [{string.Join(", ", urls)}] }}"
            : primary["repmgr"] is { } repmgr ? $"managers: {{ repmgr: {{ database: {Quote(repmgr)} }} }}"
            : primary["has_monitor"] is "t" ? "# managers: { pgAutoFailover: host=MONITOR }"
            : "managers: none";
        var database =
            mode is not "observe" && NeedsOwnDatabase(primary)
                ? $"\n  database: {OwnDatabase}   # so that a fence can close postgres, which the application uses"
                : "";
        var (gap, writesAt) = (sequences is "gap" ? "auto" : "0", Quote(address ?? "HOST:PORT"));
        return $$"""
            - name: {{name}}
              user: primacy{{database}}
              passwordFile: {{name}}.password{{string.Concat(tls)}}{{Protections(primary.Login)}}
              instances:{{string.Concat(members)}}
              {{(address is null ? "# " : "")}}writeAddresses: [{{writesAt}}]   # where the application writes
              {{managers}}
              repair:
                mode: {{mode}}   # observe, propose or protect
                moveSequences: {{(sequences is "no" ? "false" : "true")}}   # beyond the second primary's, in a repair
                sequenceGap: {{gap}}   # numbers to skip after a failover, or auto; not in the mode observe
                user: {{RepairRole}}
                passwordFile: {{RepairPasswordOf(name)}}{{(primary["has_patroni"] is "t" ? "" : Rejoin(primary))}}
            """;
    }

    public static string EntryOf(ClusterSurvey survey, SurveyedServer member) =>
        $"{{ name: {Quote(survey.NameOf(member))}, host: {Quote(member.Host)}, port: {member.Login.Port} }}";

    /// <summary>A fence leaves the database of Primacy's sessions open, and that of an HA manager.</summary>
    static bool NeedsOwnDatabase(SurveyedServer primary) =>
        (primary["has_application"], primary["has_patroni"], primary["has_monitor"], primary["repmgr"])
            is ("t", "f", "f", not "postgres");

    /// <summary>Returns the line with the checks of a login that have no keys of their own, if any.</summary>
    static string Protections(ConnectionSettings login)
    {
        string[] parameters =
        [
            .. ConnectionSecurity.Of(login).Where(one => one.Split('=')[0] is not ("sslmode" or "sslrootcert")),
        ];
        return parameters is [] ? "" : $"\n  connection: {Quote(string.Join(' ', parameters))}";
    }

    /// <summary>Returns the commands as comments, as they need ssh. The standbys' role is admitted already.</summary>
    static string Rejoin(SurveyedServer primary)
    {
        const string Ssh = """[ssh, -oBatchMode=yes, -oServerAliveInterval=10, "postgres@{host}", """;
        var user = Conninfo.Quote(primary.Standbys is [[.., { } role], ..] ? role : "postgres");
        // repmgr passes the string to libpq, which has require_auth only since version 16.
        var lacksRequireAuth = primary["repmgr"] is not null && string.CompareOrdinal(primary["version"], "16") < 0;
        var login = lacksRequireAuth ? primary.Login with { RequireAuth = AuthenticationMethods.All } : primary.Login;
        var source = string.Join(
            ' ',
            ["host={primaryHost} port={primaryPort}", $"user={user}", .. ConnectionSecurity.Of(login)]
        );
        var line = primary["repmgr"] is { } database
            ? $"repmgr node rejoin --force-rewind -d {ShellWord.Of($"{source} dbname={Conninfo.Quote(database)}")}"
            : $"primacy rejoin --no-copy -D {ShellWord.Of(primary["directory"]!)} --primary {ShellWord.Of(source)}";
        return "\n    # For a rejoin, the service's user needs ssh to each member, which has the program installed:"
            + (
                source.Contains('/')
                    ? "\n    # The command runs on a member, so sslrootcert and other paths must be those there."
                    : ""
            )
            + (primary["repmgr"] is null ? "" : $"\n    # stopCommand: {Ssh}repmgr node service --action=stop]")
            + $"\n    # rejoinCommand: {Ssh}{Quote(line)}]";
    }

    /// <summary>A string of JSON is also one of YAML.</summary>
    public static string Quote(string text) =>
        text is [not '-', ..] && text.All(c => char.IsAsciiLetterOrDigit(c) || c is '.' or '-' or '_' or '/')
            ? text
            : $"\"{JsonEncodedText.Encode(text, JavaScriptEncoder.UnsafeRelaxedJsonEscaping)}\"";
}

/// <summary>The options of <c>primacy init</c> and the answers to its questions. Null leaves a file as it is.</summary>
/// <param name="Address">The address at which the application writes.</param>
internal sealed record SetupChoices(
    string Name,
    Uri? Webhook,
    string? Mode,
    bool? ReadsRows,
    string? Sequences,
    string? Address
);
