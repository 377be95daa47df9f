using System.Net;
using Primacy.Postgres;
using Primacy.Programs;

namespace Primacy.Hooks;

/// <summary>The login of a member's HA manager, which a guard uses on all members.</summary>
/// <param name="Settings">The parts of a conninfo, without the addresses and the password.</param>
/// <param name="Password">Null if the manager's configuration has none.</param>
internal sealed record MemberLogin(IReadOnlyList<(string Keyword, string? Value)> Settings, string? Password)
{
    /// <summary>The parts of a conninfo that apply to every member, besides user and database.</summary>
    static readonly string[] Keywords =
    [
        "passfile",
        "sslmode",
        "sslrootcert",
        "sslcert",
        "sslkey",
        "sslcrl",
        "sslcrldir",
        "ssl_min_protocol_version",
        "channel_binding",
        "require_auth",
        "requirepeer",
        "sslcertmode",
        "gssencmode",
    ];

    /// <summary>The content of a password file for all members; null without a password.</summary>
    /// <exception cref="HookException">Such a file cannot hold the password.</exception>
    public string? PassFileText =>
        Password is null ? null
        : Password.AsSpan().ContainsAny('\n', '\r')
            ? throw new HookException("the manager's password has a line break, which a password file cannot contain")
        : $"*:*:*:*:{Password.Replace(@"\", @"\\", StringComparison.Ordinal).Replace(":", @"\:", StringComparison.Ordinal)}\n";

    /// <summary>Returns the login of Patroni's superuser.</summary>
    public static MemberLogin OfPatroni(PatroniConfiguration patroni, Account owner)
    {
        string[] section = ["postgresql", "authentication", "superuser"];
        return Create(
            patroni.GetText([.. section, "username"]) ?? owner.Name,
            patroni.GetText("postgresql", "database") ?? "postgres",
            keyword =>
                keyword is "sslrootcert" or "sslcert" or "sslkey" or "sslcrl" or "sslcrldir"
                && patroni.GetText([.. section, keyword]) is not "system"
                    ? patroni.GetPath([.. section, keyword])
                    : patroni.GetText([.. section, keyword])
        );
    }

    public static MemberLogin OfRepmgr(ManagedMember member)
    {
        var own = member.GetSetting("conninfo") ?? "";
        var user = Conninfo.Find(own, "user") ?? member.Owner.Name;
        return Create(user, Conninfo.Find(own, "dbname") ?? user, keyword => Conninfo.Find(own, keyword));
    }

    /// <summary>Returns the login that finds its password, if it has one, in a file.</summary>
    public MemberLogin WithPassFile(string path) =>
        Password is null
            ? this
            : new([.. Settings.Where(one => one.Keyword is not "passfile"), ("passfile", path)], null);

    /// <summary>Returns the login for some servers, without the password, which a process list would show.</summary>
    public string ConninfoOf(IReadOnlyList<ServerAddress> servers)
    {
        (string Keyword, string? Value)[] parts =
        [
            ("host", string.Join(',', servers.Select(one => one.Host))),
            ("port", string.Join(',', servers.Select(one => one.Port))),
            .. Settings,
        ];
        return string.Join(
            ' ',
            parts.Where(one => one.Value is not null).Select(one => $"{one.Keyword}={Conninfo.Quote(one.Value!)}")
        );
    }

    /// <summary>Runs a program as the server's user, with the password in its environment.</summary>
    public Task<ProgramResult> RunAsync(ManagedMember member, string[] command, CancellationToken cancellation) =>
        member.Owner.RunAsync(command[0], command[1..], cancellation, password: Password);

    public Task<ProgramResult> QueryAsync(
        ManagedMember member,
        ServerAddress server,
        string sql,
        CancellationToken cancellation
    ) =>
        RunAsync(
            member,
            ["timeout", "20", $"{member.Programs}/psql", "-XAtw", "-d", ConninfoOf([server]), "-c", sql],
            cancellation
        );

    static MemberLogin Create(string user, string database, Func<string, string?> find) =>
        new([("user", user), ("dbname", database), .. Keywords.Select(one => (one, find(one)))], find("password"));
}

/// <summary>The address of a server, as in a conninfo.</summary>
internal sealed record ServerAddress(string Host, string Port)
{
    /// <summary>Returns the IP address at which this host reaches a listener; null if that takes DNS.</summary>
    public static string? FindLocalHost(string listened) =>
        listened switch
        {
            "*" or "0.0.0.0" or "localhost" => "127.0.0.1",
            "::" => "::1",
            _ => IPAddress.TryParse(listened, out _) ? listened : null,
        };
}
