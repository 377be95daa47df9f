using Primacy.Configuration.Libpq;
using Primacy.Metrics.Scraping;
using Primacy.Postgres;

namespace Primacy.Configuration.PostgresExporter;

/// <summary>
/// Reads the target of a scrape request: "db1:5432", "db1/shop", a URI, or a connection string. Neither the client nor
/// the target server is trusted, so a target cannot refer to local files, and <c>PGPASSWORD</c> and the like are never
/// sent to it.
/// </summary>
internal sealed class ScrapeTargetReader(ProcessEnvironment environment)
{
    const string Scheme = "postgresql://";

    static readonly string[] Allowed =
    [
        "host",
        "port",
        "user",
        "password",
        "dbname",
        "sslmode",
        "connect_timeout",
        "application_name",
        "fallback_application_name",
    ];

    readonly ProcessEnvironment _environment = environment with { ReadVariable = _ => null };

    /// <inheritdoc cref="TargetResolver"/>
    public (ConnectionSettings? Settings, string? Error) Read(
        string target,
        ConnectionSettings? configured,
        AuthModule? module
    )
    {
        var problems = new Problems();
        var settings =
            configured is { } && module is { }
                ? Merged(configured, module, problems)
                : Unconfigured(target, module, problems);
        return problems.Any ? (null, problems.Errors[0].Message) : (settings, null);
    }

    ConnectionSettings? Unconfigured(string target, AuthModule? module, Problems problems)
    {
        var at = new SourceLocation("target");
        var text =
            ConnectionStringParser.IsUri(target) || target.Contains('=') && !target.Contains('?')
                ? target
                : Scheme + target;
        var parameters = ConnectionLayer.FromString(new Setting(text, at), problems);
        var forbidden = LibpqKeywords.All.Where(one => !Allowed.Contains(one.Name));
        if (forbidden.FirstOrDefault(one => parameters[one.Name] is { }) is { } keyword)
            problems.Add(at, $"'{keyword.Name}' is not allowed in a target: set it in the 'options' of an auth module");
        // The default of postgres_exporter's driver.
        var defaults = ConnectionLayer.Of("sslmode", "require", at);
        var layers = new ConnectionLayers([.. Layers(module), parameters, defaults], _environment, problems);
        var servers = problems.Any ? [] : ServerAddressReader.Read(layers, problems);
        if (layers.FindExplicit("host") is null || servers.Any(one => one.Host is ['/' or '@', ..]))
            problems.Add(at, "the target must be a host and port such as db1:5432");
        if (layers.FindExplicit("password") is null)
            problems.Add(at, "auth_module is required for a target that is not configured");
        if (servers.Count > 1)
            problems.Add(at, "the target must be a single server");
        return !problems.Any && servers is [var server]
            ? ConnectionReader.Read(layers, problems) with
            {
                Host = server.Host,
                Port = server.Port,
            }
            : null;
    }

    /// <summary>Overrides the configured settings with those of the module.</summary>
    ConnectionSettings Merged(ConnectionSettings configured, AuthModule module, Problems problems)
    {
        var read = ConnectionReader.Read(new ConnectionLayers(Layers(module), _environment, problems), problems);
        var settings = configured with { User = read.User, Password = read.Password, PasswordFile = null };
        if (Sets(module, "dbname"))
            settings = settings with { Database = read.Database };
        if (Sets(module, "options"))
            settings = settings with { Options = read.Options };
        if (Sets(module, "connect_timeout"))
            settings = settings with { ConnectTimeout = read.ConnectTimeout };
        if (Sets(module, "channel_binding"))
            settings = settings with { ChannelBinding = read.ChannelBinding };
        if (Sets(module, "requirepeer"))
            settings = settings with { RequirePeer = read.RequirePeer };
        // A discovered server stays excluded from logins in clear text.
        if (Sets(module, "require_auth"))
            settings = settings with { RequireAuth = configured.RequireAuth & read.RequireAuth };
        return module.Options.Any(option => option.Keyword.StartsWith("ssl", StringComparison.Ordinal))
            ? settings with
            {
                SslMode = read.SslMode,
                SslRootCert = read.SslRootCert,
                // A module that names the root again does not turn off the configured check for revocation.
                SslCrl = Sets(module, "sslcrl") ? read.SslCrl : configured.SslCrl ?? read.SslCrl,
                SslCrlDir = read.SslCrlDir ?? configured.SslCrlDir,
                SslProtocols = read.SslProtocols == default ? configured.SslProtocols : read.SslProtocols,
                RequiresClientCertificate = read.RequiresClientCertificate,
                SslCert = read.SslCert,
                SslKey = read.SslKey,
                SslPassword = read.SslPassword,
            }
            : settings;
    }

    static bool Sets(AuthModule module, string keyword) => module.Options.Any(option => option.Keyword == keyword);

    static ConnectionLayer[] Layers(AuthModule? module)
    {
        if (module is null)
            return [];
        var at = new SourceLocation($"auth_module {module.Name}");
        var layer = new ConnectionLayer();
        foreach (var option in module.Options)
            layer.Set(option.Keyword, new Setting(option.Value, at));
        layer.Set("user", new Setting(module.User, at));
        layer.Set("password", new Setting(module.Password, at));
        return [layer];
    }
}
