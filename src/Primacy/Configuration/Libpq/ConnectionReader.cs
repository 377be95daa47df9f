using System.Globalization;
using System.Security.Authentication;
using Primacy.Files;
using Primacy.Postgres;

namespace Primacy.Configuration.Libpq;

/// <summary>Reads the settings that all servers of a cluster share: user, authentication and TLS.</summary>
internal static class ConnectionReader
{
    /// <summary>This database exists on every server. libpq would use the one named like the user.</summary>
    const string DatabaseDefault = "postgres";

    /// <summary>OAuth is not supported, so it never takes place.</summary>
    static readonly Dictionary<string, AuthenticationMethods> AuthenticationWords = new()
    {
        ["password"] = AuthenticationMethods.Password,
        ["md5"] = AuthenticationMethods.MD5,
        ["gss"] = AuthenticationMethods.GSS,
        ["sspi"] = AuthenticationMethods.SSPI,
        ["scram-sha-256"] = AuthenticationMethods.ScramSHA256,
        ["oauth"] = default,
        ["none"] = AuthenticationMethods.None,
    };

    /// <summary>Returns the settings without a host.</summary>
    public static ConnectionSettings Read(ConnectionLayers layers, Problems problems)
    {
        var (password, passwordFile) = layers.Password();
        if (password is { Value.Length: > 0 } && passwordFile is { })
            problems.Add(passwordFile.At, "'password' and 'passwordFile' are mutually exclusive");
        var settings = new ConnectionSettings
        {
            Host = "",
            User = layers.Find("user")?.Value ?? layers.Environment.UserName,
            Database = layers.Find("dbname")?.Value ?? DatabaseDefault,
            Password = password is { Value.Length: > 0 } ? password.Value : null,
            PasswordFile = passwordFile?.Value,
            PassFile = layers.Find("passfile")?.Value,
            Options = Options(layers),
            TimeZone = layers.Environment.GetVariable("PGTZ"),
            ApplicationName =
                (layers.Find("application_name") ?? layers.Find("fallback_application_name"))?.Value ?? "primacy",
            ConnectTimeout = Timeout(layers.Find("connect_timeout"), problems),
            ChannelBinding = Binding(layers.Find("channel_binding"), problems),
            RequireAuth = Methods(layers.Find("require_auth"), problems),
            RequirePeer = layers.Find("requirepeer")?.Value,
        };
        settings = new TlsSettingsReader(layers, problems).Read(settings);
        new CredentialCheck(settings, layers, problems).Run();
        return settings;
    }

    static string? Options(ConnectionLayers layers) =>
        layers.Environment.GetVariable("PGGEQO") is { } geqo
        && !geqo.Equals("default", StringComparison.OrdinalIgnoreCase)
            ? ServerSettings.Append(layers.Find("options")?.Value, "geqo", geqo)
            : layers.Find("options")?.Value;

    /// <summary>With zero or less, libpq waits indefinitely. The timeout of the probe applies in any case.</summary>
    static TimeSpan? Timeout(Setting? setting, Problems problems)
    {
        if (setting is null)
            return null;
        if (int.TryParse(setting.Value, NumberStyles.Integer, CultureInfo.InvariantCulture, out var seconds))
            return seconds > 0 ? TimeSpan.FromSeconds(seconds) : null;
        problems.Add(setting.At, $"connect_timeout must be a whole number of seconds, got '{setting.Value}'");
        return null;
    }

    /// <summary>Reads accepted methods, or excluded ones with an exclamation mark each, as libpq does.</summary>
    static AuthenticationMethods Methods(Setting? setting, Problems problems)
    {
        if (setting is null)
            return AuthenticationMethods.All;
        var words = setting.Value.Split(',', StringSplitOptions.TrimEntries);
        var areExcluded = words[0].StartsWith('!');
        var methods = default(AuthenticationMethods);
        foreach (var word in words)
        {
            if (
                word.StartsWith('!') == areExcluded
                && AuthenticationWords.TryGetValue(word.TrimStart('!'), out var method)
            )
            {
                methods |= method;
                continue;
            }
            problems.Add(
                setting.At,
                $"require_auth must be a list of {string.Join(", ", AuthenticationWords.Keys)}, either all with '!' or none, "
                    + $"got '{setting.Value}'"
            );
            return AuthenticationMethods.All;
        }
        methods = areExcluded ? AuthenticationMethods.All & ~methods : methods;
        if (methods == 0)
            problems.Add(setting.At, $"require_auth must accept a method that Primacy supports, got '{setting.Value}'");
        return methods;
    }

    static ChannelBinding Binding(Setting? setting, Problems problems)
    {
        switch (setting?.Value)
        {
            case null or "prefer":
                return ChannelBinding.Prefer;
            case "disable":
                return ChannelBinding.Disable;
            case "require":
                return ChannelBinding.Require;
            default:
                problems.Add(setting.At, $"channel_binding must be disable, prefer or require, got '{setting.Value}'");
                return ChannelBinding.Prefer;
        }
    }
}

/// <summary>
/// Reads sslmode and the certificates with libpq's rules. The result contains a root certificate only if the server is
/// verified against it. See https://www.postgresql.org/docs/current/libpq-ssl.html.
/// </summary>
internal sealed class TlsSettingsReader(ConnectionLayers layers, Problems problems)
{
    const string SystemStore = "system";

    static readonly Dictionary<string, SslMode> Modes = new()
    {
        ["disable"] = SslMode.Disable,
        ["allow"] = SslMode.Allow,
        ["prefer"] = SslMode.Prefer,
        ["require"] = SslMode.Require,
        ["verify-ca"] = SslMode.VerifyCA,
        ["verify-full"] = SslMode.VerifyFull,
    };

    public ConnectionSettings Read(ConnectionSettings settings)
    {
        var root = layers.Find("sslrootcert");
        var (mode, rootPath) =
            root?.Value == SystemStore
                ? WithSystemStore(layers.Find("sslmode"))
                : WithFile(Mode(layers.Find("sslmode")), root);
        var (certificate, key) =
            mode is SslMode.Disable || layers.Find("sslcertmode")?.Value == "disable"
                ? (null, null)
                : ClientCertificate();
        return WithRevocationLists(settings, rootPath) with
        {
            SslProtocols = Protocols(),
            RequiresClientCertificate = layers.Find("sslcertmode")?.Value == "require",
            SslMode = mode,
            SslRootCert = rootPath,
            SslCert = certificate,
            SslKey = key,
            SslPassword = layers.Find("sslpassword")?.Value,
        };
    }

    /// <summary>As in libpq, they only apply together with a file of root certificates.</summary>
    ConnectionSettings WithRevocationLists(ConnectionSettings settings, string? root)
    {
        var (file, directory) = (layers.Find("sslcrl"), layers.Find("sslcrldir"));
        if (root is null or SystemStore)
        {
            if ((file ?? directory) is { } unused)
                problems.Warn(
                    unused.At,
                    "revocation is only checked with sslmode=verify-full and a file in sslrootcert"
                );
            return settings;
        }
        if (file is { } && !layers.Environment.FileExists(file.Value))
            problems.Warn(file.At, $"revocation is not checked until the file '{file.Value}' exists");
        if (directory is { } && !layers.Environment.DirectoryExists(directory.Value))
            problems.Add(directory.At, $"the directory of revocation lists '{directory.Value}' does not exist");
        var usual = directory is null ? Path.Combine(layers.Environment.PostgresDirectory, "root.crl") : null;
        return settings with { SslCrl = file?.Value ?? usual, SslCrlDir = directory?.Value };
    }

    SslProtocols Protocols()
    {
        var (min, max) = (layers.Find("ssl_min_protocol_version"), layers.Find("ssl_max_protocol_version"));
        if (min is { Value: "TLSv1.3" } && max is { Value: "TLSv1.2" })
            problems.Add(max.At, "ssl_max_protocol_version must not be below ssl_min_protocol_version");
        return min?.Value is "TLSv1.3" ? SslProtocols.Tls13
            : max?.Value is "TLSv1.2" ? SslProtocols.Tls12
            : SslProtocols.None;
    }

    SslMode Mode(Setting? setting)
    {
        if (setting is null)
            return SslMode.Prefer;
        if (Modes.TryGetValue(setting.Value, out var mode))
            return mode;
        problems.Add(
            setting.At,
            $"sslmode must be one of {string.Join(", ", Modes.Keys)}, got '{setting.Value}'."
                + Spelling.Suggest(setting.Value, Modes.Keys)
        );
        return SslMode.Prefer;
    }

    /// <summary>
    /// The system trusts many authorities, so only verifying the host name is secure. libpq enforces this, too.
    /// </summary>
    (SslMode, string?) WithSystemStore(Setting? mode)
    {
        if (mode is { Value: not "verify-full" })
            problems.Add(
                mode.At,
                "sslrootcert=system requires sslmode=verify-full: weaker modes do not verify the host name"
            );
        return (SslMode.VerifyFull, SystemStore);
    }

    (SslMode, string?) WithFile(SslMode mode, Setting? root)
    {
        var environment = layers.Environment;
        var path = root?.Value ?? Path.Combine(environment.PostgresDirectory, "root.crt");
        if (mode is not (SslMode.Require or SslMode.VerifyCA or SslMode.VerifyFull))
            return (mode, null);
        if (environment.FileExists(path))
            return (mode is SslMode.Require ? SslMode.VerifyCA : mode, path);
        if (mode is not SslMode.Require || root is not null)
            problems.Add(root?.At ?? new SourceLocation("sslrootcert"), MissingRoot(path));
        return (mode, null);
    }

    static string MissingRoot(string path) =>
        $"the root certificate file '{path}' does not exist: create it, or use the system's trusted roots with "
        + "sslrootcert=system and sslmode=verify-full";

    (string? Certificate, string? Key) ClientCertificate()
    {
        var environment = layers.Environment;
        var given = layers.Find("sslcert");
        var certificate = given?.Value ?? Path.Combine(environment.PostgresDirectory, "postgresql.crt");
        if (!environment.FileExists(certificate))
        {
            if (given is { })
                problems.Add(given.At, $"the certificate file '{certificate}' does not exist");
            return (null, null);
        }
        if (CertificateFiles.IsPkcs12(certificate))
            return (certificate, null);
        var key = layers.Find("sslkey")?.Value ?? Path.Combine(environment.PostgresDirectory, "postgresql.key");
        if (environment.FileExists(key))
            return (certificate, key);
        problems.Add(
            layers.Find("sslkey")?.At ?? given?.At ?? new SourceLocation("sslkey"),
            $"the key file '{InputFile.Show(key)}' of the certificate '{certificate}' does not exist"
        );
        return (null, null);
    }
}
