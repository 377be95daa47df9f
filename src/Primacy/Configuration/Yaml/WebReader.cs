using System.Net;
using Primacy.Files;
using Primacy.Web.Access;

namespace Primacy.Configuration.Yaml;

/// <summary>Reads <c>web:</c>, the authentication and authorization of HTTP requests.</summary>
internal static class WebReader
{
    public static WebAccessSection? Read(MappingReader file)
    {
        if (file.TakeMapping("web") is not { } reader)
            return null;
        var tokens = ReadTokens(reader);
        var approvers = ReadNames(reader, "approvers");
        var options = new AccessOptions
        {
            IsLoginRequiredToRead = reader.TakeChoice("read", ("open", false), ("login", true)) ?? false,
            Proxy = reader.TakeMapping("proxy") is { } proxy ? ReadProxy(proxy) : null,
            Actors = ReadNames(reader, "actors"),
            Approvers = reader.Has("approvers") ? approvers : null,
        };
        if (options is { IsLoginRequiredToRead: true, Proxy: null } && tokens.Count == 0)
            reader.Problems.Warn(
                reader.At,
                "'read: login' without 'tokens' or 'proxy' admits only users of the web configuration file"
            );
        return new WebAccessSection(options, tokens);
    }

    static List<AccessTokenSource> ReadTokens(MappingReader web)
    {
        var tokens = new List<AccessTokenSource>();
        foreach (var reader in web.TakeMappings("tokens", "a token"))
        {
            var name = reader.TakeText("name");
            var (file, variable) = (reader.TakePath("file"), reader.TakeText("variable"));
            var may = reader.TakeChoice(
                "may",
                ("read", Permission.Read),
                ("report", Permission.Report),
                ("mute", Permission.Mute),
                ("approve", Permission.Approve)
            );
            var cluster = reader.TakeText("cluster");
            if (cluster is not null && may is not Permission.Report)
                web.Problems.Add(cluster.At, "'cluster' limits only reports, and requires 'may: report'");
            if (name is null)
                web.Problems.Add(reader.At, "'name' is required: the owner of the token, for the audit log");
            else if (tokens.Exists(one => one.Name == name.Value))
                web.Problems.Add(name.At, $"duplicate token of '{name.Value}'");
            else if ((file is null) == (variable is null))
                web.Problems.Add(
                    reader.At,
                    $"the token of '{name.Value}' requires either 'file' or 'variable' (an environment variable)"
                );
            else
                tokens.Add(
                    new(name.Value, file, variable?.Value, may ?? Permission.Approve, cluster?.Value, reader.At)
                );
        }
        return tokens;
    }

    static ProxyOptions ReadProxy(MappingReader reader)
    {
        reader.Require("from", "the addresses of the proxy, as other clients could forge the user header");
        var from = new List<IPNetwork>();
        foreach (var text in reader.ToTexts(reader.TakeList("from"), "an address of the proxy"))
        {
            if (IPNetwork.TryParse(text.Value, out var network))
                from.Add(network);
            else if (IPAddress.TryParse(text.Value, out var address))
                from.Add(new IPNetwork(address, address.GetAddressBytes().Length * 8));
            else
                reader.Problems.Add(text.At, $"'{text.Value}' is not an IP address or a network such as 10.0.0.0/8");
        }
        var header = reader.TakeText("userHeader");
        return new ProxyOptions { From = [.. from], UserHeader = header?.Value ?? ProxyOptions.UserHeaderDefault };
    }

    static EquatableArray<string> ReadNames(MappingReader reader, string key) =>
        [.. reader.ToTexts(reader.TakeList(key), $"a name under '{key}'").Select(name => name.Value)];
}

/// <summary>Reads access tokens. Only their digests are kept, and messages never contain a token.</summary>
internal static class AccessTokenReader
{
    /// <summary>Returns the access options of the file with the tokens that it refers to.</summary>
    public static AccessOptions Complete(WebAccessSection? web, ProcessEnvironment environment, Problems problems)
    {
        if (web is null)
            return AccessOptions.None;
        var tokens = new List<AccessToken>();
        foreach (var source in web.Tokens)
        {
            if (Text(source, environment, problems) is not { } text)
                continue;
            if (text.Length < AccessToken.LengthMin)
                problems.Add(
                    source.At,
                    $"the token of '{source.Name}' must have at least {AccessToken.LengthMin} characters, got {text.Length}: "
                        + "create one with 'openssl rand -hex 32'"
                );
            else if (tokens.Find(one => one.Matches(AccessToken.DigestOf(text))) is { } other)
                problems.Add(source.At, $"'{source.Name}' and '{other.Name}' have the same token: create one for each");
            else
                tokens.Add(
                    new AccessToken(source.Name, AccessToken.DigestOf(text), source.Permission)
                    {
                        Cluster = source.Cluster,
                    }
                );
        }
        return web.Options with { Tokens = [.. tokens] };
    }

    static string? Text(AccessTokenSource source, ProcessEnvironment environment, Problems problems)
    {
        if (source.Variable is { } variable)
        {
            if (environment.GetVariable(variable) is { } value)
                return value.Trim();
            problems.Add(
                source.At,
                $"cannot read the token of '{source.Name}': the environment variable that 'variable' names is not set"
            );
            return null;
        }
        var error = $"cannot read the token of '{source.Name}' from {InputFile.Show(source.File!)}";
        return problems.TryRead(source.At, error, () => ReadFile(source, problems));
    }

    static string ReadFile(AccessTokenSource source, Problems problems)
    {
        var token = TextFile.Read(source.File!).Trim();
        if (!OperatingSystem.IsWindows() && File.GetUnixFileMode(source.File!).HasFlag(UnixFileMode.OtherRead))
            problems.Warn(
                source.At,
                $"the token of '{source.Name}' is readable by all users: run 'chmod 640 {source.File}'"
            );
        return token;
    }
}

/// <summary>The file or environment variable that contains an access token.</summary>
/// <param name="Name">The owner of the token.</param>
/// <param name="File">The file with the token; null when a variable contains it.</param>
internal sealed record AccessTokenSource(
    string Name,
    string? File,
    string? Variable,
    Permission Permission,
    string? Cluster,
    SourceLocation At
);

/// <summary>The content of <c>web:</c>, whose tokens are not read yet.</summary>
internal sealed record WebAccessSection(AccessOptions Options, IReadOnlyList<AccessTokenSource> Tokens);
