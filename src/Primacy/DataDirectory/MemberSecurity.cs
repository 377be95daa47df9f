using Primacy.Postgres;

namespace Primacy.DataDirectory;

/// <summary>Makes a connection to the primary as strict as the members' replication has been so far.</summary>
internal sealed class MemberSecurity(ConnectionSettings given, string dataDirectory, Action<string> report)
{
    /// <summary>The missing revocation lists in this host's settings, which its libpq ignores.</summary>
    readonly HashSet<string> _missingLists = [];

    public ConnectionSettings Primary { get; private set; } = given;

    /// <summary>The settings on this host come first, because reading the primary's needs a login.</summary>
    /// <param name="own">This server's primary_conninfo.</param>
    /// <param name="ofManager">The conninfo in repmgr.conf.</param>
    /// <returns>False if the primary's settings could not be read.</returns>
    /// <exception cref="RejoinException">The settings cannot be met on this host.</exception>
    public async Task<bool> RequireAsync(string? own, string? ofManager, CancellationToken cancellation)
    {
        Require(own, "this server's primary_conninfo", IgnoreList);
        Require(ofManager, "the conninfo in repmgr.conf", IgnoreList);
        // The first primary of a cluster has never had a primary_conninfo, but its successor has.
        var former = await KeptPrimary.ReadFormerConninfoAsync(Primary, cancellation);
        Require(former, "the primary's primary_conninfo");
        return former is not null;
    }

    /// <summary>Takes the checks of a connection string from another host, and returns whether any is new.</summary>
    public bool Require(string? conninfo, string source) => Require(conninfo, source, _missingLists.Contains);

    bool Require(string? conninfo, string source, Func<string, bool> mayLackList)
    {
        var before = Primary;
        try
        {
            Primary = Primary.Require(conninfo ?? "", dataDirectory, mayLackList: mayLackList);
        }
        catch (ConnectionFailureException fault)
        {
            throw new RejoinException($"according to {source}, {fault.Message}");
        }
        var added = ConnectionSecurity.Of(Primary).Except(ConnectionSecurity.Of(before)).ToArray();
        if (added.Length > 0)
            report($"The connection takes {string.Join(' ', added)} from {source}.");
        return added.Length > 0;
    }

    bool IgnoreList(string path)
    {
        if (_missingLists.Add(path))
            report($"The revocation list {path} does not exist, so it is ignored, as libpq does.");
        return true;
    }
}
