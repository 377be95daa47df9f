using System.Security.Cryptography;
using System.Text.Encodings.Web;
using System.Text.Json;
using Primacy.Configuration.Yaml;
using Primacy.Files;
using Primacy.Postgres;
using Primacy.Programs;
using Primacy.Repair;

namespace Primacy.Configuration.Setup;

/// <summary>Writes a configuration and its secrets. In an existing file, it only adds members.</summary>
/// <param name="isRoot">True to let the group of the service read the files, if it exists.</param>
internal sealed class SetupFiles(string directory, bool isRoot, Action<string> report)
{
    public string Configuration => Path.Combine(directory, "primacy.yaml");

    public string Token => Path.Combine(directory, "admin.token");

    public async Task WriteAsync(ClusterSurvey survey, SetupChoices choices)
    {
        var (name, webhook, mode, readsRows, sequences, address) = choices;
        var (primary, kind) = (survey.Primary, webhook?.Host is WebhookReader.SlackHost ? "slack" : "webhook");
        var receivers = $"receivers: [{{ name: on-call, {kind}: {Quote(webhook?.OriginalString ?? "URL")} }}]";
        var tls =
            from key in (string[])["sslmode", "sslrootcert"]
            let value = Conninfo.Find(Conninfo.Write(primary.Login), key)
            where value is not (null or "prefer")
            select $"\n    {key}: {Quote(value)}";
        var members = survey.Members.Select(one => $"\n      - {EntryOf(survey, one)}");
        var urls = survey.Members.Select(one => Quote($"{new UriBuilder("http", one.Host, 8008)}")).Distinct();
        var managers =
            primary["has_patroni"] is "t" ? $"managers: {{ patroni: [{string.Join(", ", urls)}] }}"
            : primary["repmgr"] is { } database ? $"managers: {{ repmgr: {{ database: {Quote(database)} }} }}"
            : primary["has_monitor"] is "t" ? "# managers: { pgAutoFailover: host=MONITOR }"
            : "managers: none";
        var text = $$"""
            # After a change: primacy config check --connect FILE, then systemctl reload primacy
            listen: 127.0.0.1:9432
            externalUrl: http://localhost:9432   # the beginning of links in alerts
            web: { tokens: [{ name: admin, file: admin.token }] }
            {{(webhook is null ? "# " : "") + receivers}}
            splits: { exportRows: {{(readsRows ? "true" : "false")}} }
            clusters:
              - name: {{name}}
                user: primacy
                passwordFile: {{name}}.password{{string.Concat(tls)}}{{Protections(primary.Login)}}
                instances:{{string.Concat(members)}}
                {{(address is null ? "# " : "")}}writeAddresses: [{{Quote(address ?? "HOST:PORT")}}]   # where the application writes
                {{managers}}
                repair:
                  mode: {{mode}}   # observe, propose or protect
                  moveSequences: {{(sequences is "no" ? "false" : "true")}}   # beyond the loser's, in a repair
                  sequenceGap: {{(
                sequences is "gap" ? "auto" : "0"
            )}}   # numbers to skip after a failover, or auto; not in the mode observe
                  user: primacy_repair
                  passwordFile: {{name}}-repair.password{{(primary["has_patroni"] is "t" ? "" : Rejoin(primary))}}
            """;
        Directory.CreateDirectory(directory);
        await CreateAsync(Token);
        await CreateAsync(Path.Combine(directory, $"{name}.password"));
        await CreateAsync(Configuration, text);
    }

    /// <exception cref="SetupException">The cluster has no list to which the members can be added.</exception>
    public async Task AddMembersAsync(string cluster, ClusterSurvey survey, SurveyedServer[] members)
    {
        string[] entries = [.. members.Select(one => EntryOf(survey, one))];
        var before = await File.ReadAllTextAsync(Configuration);
        var after =
            InstanceList.Add(before, cluster, entries)
            ?? throw new SetupException(
                $"add {string.Join(", ", entries)} to the members of {cluster} in {Configuration}, and run this again"
            );
        await ReplaceAsync(Configuration, before, after);
        report($"Added {string.Join(", ", members.Select(survey.NameOf))} to {Configuration}");
    }

    public static async Task ReplaceAsync(string path, string before, string after)
    {
        // Writing in place keeps the owner, the permissions and links. The copy remains if that fails.
        var copy = $"{path}.{RandomNumberGenerator.GetHexString(8, lowercase: true)}.bak";
        await using (var file = new StreamWriter(PrivateFile.Create(copy)))
            await file.WriteAsync(before);
        await File.WriteAllTextAsync(path, after);
        File.Delete(copy);
    }

    /// <summary>Creates a file unless it exists. Without a text, it gets a new secret.</summary>
    public async Task CreateAsync(string path, string? text = null)
    {
        if (File.Exists(path))
            return;
        await using (var file = new StreamWriter(PrivateFile.Create(path)))
            await file.WriteLineAsync(text ?? RandomNumberGenerator.GetHexString(48, lowercase: true));
        var share = new ProgramCall(
            "sh",
            ["-c", """if getent group primacy; then chgrp primacy "$0" && chmod 640 "$0"; fi""", path]
        );
        if (isRoot && await share.RunAsync(CancellationToken.None) is { IsSuccess: false } result)
            throw new SetupException($"cannot let the service read {path}: {result.Errors}");
        report($"Wrote {path}");
    }

    static string EntryOf(ClusterSurvey survey, SurveyedServer member) =>
        $"{{ name: {Quote(survey.NameOf(member))}, host: {Quote(member.Host)}, port: {member.Login.Port} }}";

    /// <summary>Returns the line with the checks of a login that have no keys of their own, if any.</summary>
    static string Protections(ConnectionSettings login)
    {
        string[] parameters =
        [
            .. ConnectionSecurity.Of(login).Where(one => one.Split('=')[0] is not ("sslmode" or "sslrootcert")),
        ];
        return parameters is [] ? "" : $"\n    connection: {Quote(string.Join(' ', parameters))}";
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
        return "\n      # For a rejoin, the service's user needs ssh to each member, which has the program installed:"
            + (
                source.Contains('/')
                    ? "\n      # The command runs on a member, so sslrootcert and other paths must be those there."
                    : ""
            )
            + (primary["repmgr"] is null ? "" : $"\n      # stopCommand: {Ssh}repmgr node service --action=stop]")
            + $"\n      # rejoinCommand: {Ssh}{Quote(line)}]";
    }

    /// <summary>A string of JSON is also one of YAML.</summary>
    static string Quote(string text) =>
        text is [not '-', ..] && text.All(c => char.IsAsciiLetterOrDigit(c) || c is '.' or '-' or '_' or '/')
            ? text
            : $"\"{JsonEncodedText.Encode(text, JavaScriptEncoder.UnsafeRelaxedJsonEscaping)}\"";
}

/// <summary>The answers to the questions of <c>primacy init</c>.</summary>
/// <param name="Address">The address at which the application writes; null if none was given.</param>
internal sealed record SetupChoices(
    string Name,
    Uri? Webhook,
    string Mode,
    bool ReadsRows,
    string Sequences,
    string? Address
);
