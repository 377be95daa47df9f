using static Primacy.Configuration.Libpq.KeywordSupport;

namespace Primacy.Configuration.Libpq;

/// <summary>
/// All connection parameters of libpq 18 and their support in Primacy. See
/// https://www.postgresql.org/docs/current/libpq-connect.html#LIBPQ-PARAMKEYWORDS.
/// </summary>
internal static class LibpqKeywords
{
    const string NoGss = "GSSAPI is supported only for the login, so encrypt with sslmode=verify-full";
    const string NoOAuth = "OAuth is not supported yet";
    const string Deadline = "'timeout' limits every probe";
    const string KeepAlive = "probes detect dead connections sooner than keepalives";

    static readonly Supported Yes = new();

    public static IReadOnlyList<LibpqKeyword> All { get; } =
    [
        new("host", Yes, "PGHOST"),
        new("hostaddr", Yes, "PGHOSTADDR"),
        new("port", Yes, "PGPORT"),
        new("dbname", Yes, "PGDATABASE"),
        new("user", Yes, "PGUSER"),
        new("password", Yes, "PGPASSWORD"),
        new("passfile", Yes, "PGPASSFILE"),
        new("connect_timeout", Yes, "PGCONNECT_TIMEOUT"),
        new("options", Yes, "PGOPTIONS"),
        new("application_name", Yes, "PGAPPNAME"),
        new("fallback_application_name", Yes),
        new("channel_binding", Yes, "PGCHANNELBINDING"),
        new("require_auth", Yes, "PGREQUIREAUTH"),
        new("sslmode", Yes, "PGSSLMODE"),
        new("sslrootcert", Yes, "PGSSLROOTCERT"),
        new("sslcert", Yes, "PGSSLCERT"),
        new("sslkey", Yes, "PGSSLKEY"),
        new("sslpassword", Yes),
        new(
            "target_session_attrs",
            new Fixed("any", "all hosts are probed to find the primaries"),
            "PGTARGETSESSIONATTRS"
        ),
        new("load_balance_hosts", new Ignored("all hosts are probed"), "PGLOADBALANCEHOSTS"),
        new("client_encoding", new Ignored("Primacy uses UTF-8"), "PGCLIENTENCODING"),
        new("keepalives", new Ignored(KeepAlive)),
        new("keepalives_idle", new Ignored(KeepAlive)),
        new("keepalives_interval", new Ignored(KeepAlive)),
        new("keepalives_count", new Ignored(KeepAlive)),
        new("tcp_user_timeout", new Ignored(Deadline)),
        new("sslcompression", new Ignored("TLS compression is never used"), "PGSSLCOMPRESSION"),
        new("sslsni", new Ignored("the host name is always sent"), "PGSSLSNI"),
        new(
            "max_protocol_version",
            new Ignored("Primacy uses protocol 3.0, which every server supports"),
            "PGMAXPROTOCOLVERSION"
        ),
        new(
            "min_protocol_version",
            new Fixed("3.0", "3.2 only protects cancel requests, which Primacy does not send"),
            "PGMINPROTOCOLVERSION"
        ),
        new("replication", new Limited(["false", "off", "no", "0"], "probes use regular connections")),
        new(
            "sslnegotiation",
            new Fixed("postgres", "every server accepts the regular negotiation"),
            "PGSSLNEGOTIATION"
        ),
        new("sslcertmode", new Limited(["allow", "disable", "require"], "libpq has no others"), "PGSSLCERTMODE"),
        new(
            "ssl_min_protocol_version",
            new Limited(["TLSv1", "TLSv1.1", "TLSv1.2", "TLSv1.3"], "libpq has no others"),
            "PGSSLMINPROTOCOLVERSION"
        ),
        new(
            "ssl_max_protocol_version",
            new Limited(["TLSv1.2", "TLSv1.3"], "older versions are not secure"),
            "PGSSLMAXPROTOCOLVERSION"
        ),
        new("sslcrl", Yes, "PGSSLCRL"),
        new("sslcrldir", Yes, "PGSSLCRLDIR"),
        new("sslkeylogfile", new Unsupported("session keys are never logged")),
        new("requirepeer", Yes, "PGREQUIREPEER"),
        new("gssencmode", new Limited(["disable", "prefer"], NoGss), "PGGSSENCMODE"),
        new("gssdelegation", new Fixed("0", "credentials are never delegated"), "PGGSSDELEGATION"),
        new("gsslib", new Ignored("it applies to Windows"), "PGGSSLIB"),
        new("krbsrvname", new Fixed("postgres", "the Kerberos service is always postgres"), "PGKRBSRVNAME"),
        new("scram_client_key", new Unsupported("use the password instead")),
        new("scram_server_key", new Unsupported("use the password instead")),
        new("oauth_issuer", new Unsupported(NoOAuth)),
        new("oauth_client_id", new Unsupported(NoOAuth)),
        new("oauth_client_secret", new Unsupported(NoOAuth)),
        new("oauth_scope", new Unsupported(NoOAuth)),
        new("service", Yes, "PGSERVICE"),
        new("servicefile", Yes, "PGSERVICEFILE"),
    ];

    public static LibpqKeyword? Find(string name) => All.FirstOrDefault(keyword => keyword.Name == name);

    /// <summary>Returns the suggestion of a similar parameter as the end of a message.</summary>
    public static string Suggest(string word) => Spelling.Suggest(word, All.Select(keyword => keyword.Name));
}

/// <summary>A connection parameter of libpq.</summary>
/// <param name="Name">The name in libpq's spelling.</param>
/// <param name="Variable">The environment variable that sets it; null for none.</param>
internal sealed record LibpqKeyword(string Name, KeywordSupport Support, string? Variable = null)
{
    /// <summary>Reports a value that is ignored or rejected, and returns false for it.</summary>
    public bool Check(string value, SourceLocation at, Problems problems)
    {
        switch (value.Length > 0 ? Support : null)
        {
            case Unsupported refused:
                problems.Add(at, $"'{Name}' is not supported: {refused.Why}");
                return false;
            case Limited only when !only.Values.Contains(value):
                problems.Add(at, $"'{Name}' must be {string.Join(" or ", only.Values)}: {only.Why}");
                return false;
            case Fixed always when value != always.Value:
                problems.Warn(at, $"ignored '{Name}': {always.Why}");
                return false;
            default:
                return true;
        }
    }
}

/// <summary>The degree to which Primacy supports a connection parameter.</summary>
internal abstract record KeywordSupport
{
    KeywordSupport() { }

    /// <summary>It has the same effect as in libpq.</summary>
    public sealed record Supported : KeywordSupport;

    /// <summary>It is accepted without an effect, which does not make the connection less secure.</summary>
    public sealed record Ignored(string Why) : KeywordSupport;

    /// <summary>Other values than one are ignored with a warning, which is not less secure.</summary>
    /// <param name="Value">The value that always applies.</param>
    public sealed record Fixed(string Value, string Why) : KeywordSupport;

    /// <summary>Only the values that match Primacy's behaviour are accepted.</summary>
    /// <param name="Why">The reason why others are rejected.</param>
    public sealed record Limited(string[] Values, string Why) : KeywordSupport;

    /// <summary>It is rejected, as ignoring it could surprise the user.</summary>
    /// <param name="Why">The reason, and an alternative.</param>
    public sealed record Unsupported(string Why) : KeywordSupport;
}
