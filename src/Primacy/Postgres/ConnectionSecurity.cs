using Primacy.Topology;
using SslProtocols = System.Security.Authentication.SslProtocols;

namespace Primacy.Postgres;

/// <summary>
/// The parameters of a connection that verify the server and protect the login. Unlike a password or a client
/// certificate, they apply to every role, so each further login to a cluster takes them over.
/// </summary>
internal static class ConnectionSecurity
{
    const string SystemStore = "system";

    public static IReadOnlyList<string> Keywords { get; } =
    [
        "sslmode",
        "sslrootcert",
        "sslcrl",
        "sslcrldir",
        "ssl_min_protocol_version",
        "channel_binding",
        "require_auth",
        "requirepeer",
    ];

    /// <summary>Returns the parameters that are stricter than libpq's defaults, each as "keyword=value".</summary>
    public static EquatableArray<string> Of(ConnectionSettings settings) => Of(Conninfo.Write(settings));

    /// <inheritdoc cref="Of(ConnectionSettings)"/>
    public static EquatableArray<string> Of(string conninfo) =>
        [
            .. from keyword in Keywords
            let value = Conninfo.Find(conninfo, keyword)
            where value is not (null or "disable" or "allow" or "prefer" or "TLSv1" or "TLSv1.1" or "TLSv1.2")
            select $"{keyword}={Conninfo.Quote(value)}",
        ];

    /// <summary>
    /// Returns settings that are at least as strict as a connection string. Their own files are kept, because the other
    /// string may come from a host with other paths.
    /// </summary>
    /// <param name="directory">The base of relative paths in <paramref name="required"/>.</param>
    /// <param name="ownRoot">The user's root certificate, which settings without verification do not contain.</param>
    /// <param name="mayLackList">Returns true if a revocation list that does not exist is to be ignored.</param>
    /// <exception cref="ConnectionFailureException">The requirements cannot be met on this host.</exception>
    public static ConnectionSettings Require(
        this ConnectionSettings settings,
        string required,
        string directory = "/",
        string? ownRoot = null,
        Func<string, bool>? mayLackList = null
    )
    {
        if (settings.IsSocket)
            return settings with { RequirePeer = settings.RequirePeer ?? Find("requirepeer") };
        var methods = settings.RequireAuth & ParseMethods(Find("require_auth"));
        if (methods == 0)
            throw Unmet($"require_auth={Find("require_auth")}, and this login accepts none of these methods");
        settings = settings with
        {
            RequireAuth = methods,
            ChannelBinding = Find("channel_binding") is "require" ? ChannelBinding.Require : settings.ChannelBinding,
            SslProtocols = Find("ssl_min_protocol_version") is "TLSv1.3" ? SslProtocols.Tls13 : settings.SslProtocols,
        };
        var root = FindPath("sslrootcert");
        var mode = ModeOf(Find("sslmode"), root);
        if (mode > settings.SslMode)
            settings = settings with { SslMode = mode };
        if (mode < SslMode.VerifyCA)
            return settings;
        root = settings.SslRootCert ?? ownRoot ?? FindRoot(root);
        return WithRevocation(settings, FindPath("sslcrl"), FindPath("sslcrldir"), mayLackList) with
        {
            SslRootCert = root,
            SslMode = root is SystemStore ? SslMode.VerifyFull : settings.SslMode,
        };

        string? Find(string keyword) => Conninfo.Find(required, keyword);

        string? FindPath(string keyword) =>
            Find(keyword) is var path && path is null or SystemStore ? path : Path.GetFullPath(path, directory);
    }

    /// <summary>As in libpq, a root certificate makes the mode "require" verify the server.</summary>
    static SslMode ModeOf(string? word, string? root) =>
        word switch
        {
            _ when root is SystemStore => SslMode.VerifyFull,
            "verify-full" => SslMode.VerifyFull,
            "verify-ca" => SslMode.VerifyCA,
            "require" => root is null ? SslMode.Require : SslMode.VerifyCA,
            _ => SslMode.Disable,
        };

    static string FindRoot(string? named)
    {
        var usual = Path.Combine(
            Environment.GetFolderPath(Environment.SpecialFolder.UserProfile),
            ".postgresql",
            "root.crt"
        );
        return named is SystemStore || File.Exists(named) ? named
            : File.Exists(usual) ? usual
            : throw Unmet(
                $"a verified certificate, but {named ?? usual} does not exist on this host. "
                    + "Add sslmode=verify-full and the sslrootcert of this host to the connection string"
            );
    }

    /// <summary>A missing file would turn the check off without an error.</summary>
    static ConnectionSettings WithRevocation(
        ConnectionSettings settings,
        string? file,
        string? directory,
        Func<string, bool>? mayLack
    )
    {
        if ((file ?? directory) is not { } named || File.Exists(settings.SslCrl) || settings.SslCrlDir is not null)
            return settings;
        return Path.Exists(named) ? settings with { SslCrl = file, SslCrlDir = directory }
            : mayLack?.Invoke(named) is true ? settings
            : throw Unmet(
                $"a check for revoked certificates, but {named} does not exist on this host. "
                    + "Add sslmode=verify-full, and the sslrootcert and sslcrl of this host to the connection string"
            );
    }

    static AuthenticationMethods ParseMethods(string? list)
    {
        var methods = default(AuthenticationMethods);
        foreach (var word in list?.Split(',') ?? [])
        {
            if (Enum.TryParse(word.TrimStart('!').Replace("-", ""), ignoreCase: true, out AuthenticationMethods one))
                methods |= one;
        }
        return list is null or ['!', ..] ? AuthenticationMethods.All & ~methods : methods;
    }

    static ConnectionFailureException Unmet(string requirement) =>
        new(ProbeFailure.Configuration, $"the cluster's settings require {requirement}");
}
