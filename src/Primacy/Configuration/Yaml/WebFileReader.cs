using System.Text.RegularExpressions;
using Primacy.Files;
using Primacy.Web.Security;

namespace Primacy.Configuration.Yaml;

/// <summary>
/// Reads a web configuration file in the format of Prometheus exporters. Unsupported settings are errors, so that the
/// listener is never less protected than configured. See
/// https://github.com/prometheus/exporter-toolkit/blob/master/docs/web-configuration.md.
/// </summary>
internal sealed partial class WebFileReader(string path, string directory, Problems problems)
{
    static readonly TimeSpan IntervalMin = TimeSpan.FromMilliseconds(1);
    static readonly TimeSpan IntervalMax = TimeSpan.FromHours(1);

    /// <summary>The supported headers, and their values where these are restricted.</summary>
    static readonly (string Name, string[] Values)[] Headers =
    [
        ("Content-Security-Policy", []),
        ("X-Frame-Options", ["deny", "sameorigin"]),
        ("X-Content-Type-Options", ["nosniff"]),
        ("X-XSS-Protection", []),
        ("Strict-Transport-Security", []),
    ];

    /// <summary>
    /// Returns the options. Unlike in Prometheus exporters, an empty file is an error: a full disk or a failed export
    /// must not remove the passwords.
    /// </summary>
    public WebOptions Read(TextReader text)
    {
        var before = problems.Errors.Count;
        if (YamlReader.Read(path, text, problems) is not { } root)
        {
            if (problems.Errors.Count == before)
                problems.Add(new(path, 1, 1), "the file is empty: to serve without TLS and passwords, write {}");
            return new WebOptions();
        }
        if (MappingReader.Open(root, "a web configuration file", directory, problems) is not { } reader)
            return new WebOptions();
        var tls = reader.TakeOptionalMapping("tls_server_config");
        var http = reader.TakeOptionalMapping("http_server_config");
        var options = new WebOptions
        {
            Tls = tls is null ? null : new TlsSectionReader(tls, problems).Read(),
            HasHttp2 = http?.TakeFlag("http2") ?? true,
            Headers = [.. ReadHeaders(http?.TakeOptionalMapping("headers"))],
            Users = [.. ReadUsers(reader.Take("basic_auth_users"))],
            Rate = reader.TakeOptionalMapping("rate_limit") is { } rate ? ReadRate(rate) : null,
        };
        reader.ReportUnknownKeys();
        return options;
    }

    IEnumerable<WebHeader> ReadHeaders(MappingReader? reader)
    {
        foreach (var (name, values) in Headers)
        {
            if (reader?.TakeOptional(name) is not { } setting)
                continue;
            if (values.Length > 0 && !values.Contains(setting.Value))
                problems.Add(
                    setting.At,
                    $"'{name}' must be {string.Join(" or ", values)}, in lower case, got '{setting.Value}'"
                );
            else if (setting.Value.Any(char.IsControl))
                problems.Add(setting.At, $"'{name}' must not contain control characters");
            else
                yield return new WebHeader(name, setting.Value);
        }
    }

    IEnumerable<WebUser> ReadUsers(YamlNode? item)
    {
        if (MappingReader.IsEmpty(item))
            yield break;
        if (item is not YamlNode.Mapping users)
        {
            problems.Add(item.At, $"'basic_auth_users' must be a mapping of names to bcrypt hashes, got {item.Kind}");
            yield break;
        }
        var known = new HashSet<string>();
        foreach (var (name, value) in users.Entries)
        {
            // The value is never shown: it may be a plain password by mistake.
            if (!known.Add(name.Value))
                problems.Add(name.At, $"duplicate user '{name.Value}'");
            else if (name.Value.Length == 0 || name.Value.Contains(':', StringComparison.Ordinal))
                problems.Add(name.At, "the name of a user must not be empty or contain ':'");
            else if (value is YamlNode.Text hash && Hash().IsMatch(hash.Value))
                yield return new WebUser(name.Value, hash.Value);
            else
                problems.Add(
                    value.At,
                    $"the password of '{name.Value}' must be a bcrypt hash: "
                        + "use the output of 'htpasswd -nBC 10 NAME' after the colon"
                );
        }
    }

    RateLimit? ReadRate(MappingReader reader)
    {
        var (interval, burst) = (reader.TakeText("interval"), reader.TakeText("burst"));
        if (interval is null or { Value: "0" or "0s" })
            return null;
        var number = 0;
        if (burst is null || !int.TryParse(burst.Value, out number) || number < 1)
            problems.Add((burst ?? interval).At, "'burst' of 'rate_limit' must be a positive number");
        return reader.TakeDuration("interval", IntervalMin, IntervalMax) is { } time
            ? new RateLimit(time, number)
            : null;
    }

    /// <summary>Version, cost from 4 to 31, salt and checksum.</summary>
    [GeneratedRegex(@"^\$2[abxy]?\$(0[4-9]|[12][0-9]|3[01])\$[./A-Za-z0-9]{53}$")]
    private static partial Regex Hash();
}

/// <summary>Loads web configuration files.</summary>
internal static class WebFileLoader
{
    /// <summary>Loads a file that can be reloaded later; null, with errors, when it is invalid.</summary>
    public static WebConfigSource? Read(Setting name, string directory, Problems problems)
    {
        var path = Path.GetFullPath(name.Value, directory);
        return problems.TryRead(name.At, $"cannot read the web configuration file {name.Value}", Load);

        WebConfigSource? Load()
        {
            var content = InputFile.ReadAllBytes(path, InputFile.SettingsBytesMax);
            if (Parse(name.Value, path, content, problems) is not { } options)
                return null;
            if (options.Tls is { Key.File: null })
                FilePermissions.WarnIfWorldReadable(name.Value, path, "a private key", problems, "key_file");
            return new WebConfigSource(path, content, options, changed => Reparse(path, changed));
        }
    }

    static (WebOptions?, IReadOnlyList<string>) Reparse(string path, byte[] content)
    {
        var problems = new Problems();
        var options = Parse(path, path, content, problems);
        return (options, [.. problems.Errors.Select(error => error.ToString())]);
    }

    static WebOptions? Parse(string name, string path, byte[] content, Problems problems)
    {
        var before = problems.Errors.Count;
        using var text = new StreamReader(new MemoryStream(content));
        var options = new WebFileReader(name, Path.GetDirectoryName(path)!, problems).Read(text);
        return problems.Errors.Count == before ? options : null;
    }
}
