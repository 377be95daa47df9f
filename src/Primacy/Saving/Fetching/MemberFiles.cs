using System.Globalization;
using Primacy.Monitoring;
using Primacy.Postgres;
using Primacy.Repair;
using Primacy.Topology;

namespace Primacy.Saving.Fetching;

/// <summary>Reads WAL and the state of hooks on the host of a running member, by <see cref="WalFunctions"/>.</summary>
internal sealed class MemberFiles(PostgresConnection session, bool isSuperuser, ulong segmentBytes) : IAsyncDisposable
{
    /// <summary>The WAL of the running server.</summary>
    public const string OwnWal = "/pg_wal";

    /// <summary>The size of one read. It divides the size of every segment.</summary>
    public const int PieceBytes = 256 << 10;

    const string NotADirectory = "42809";

    const string ProgramFailed = "38000";

    const string AccessSql = $"""
        SELECT current_setting('is_superuser'), {WalFunctions.AreUsable},
               pg_size_bytes(current_setting('wal_segment_size'))
        """;

    static readonly TimeSpan Timeout = TimeSpan.FromSeconds(30);

    public ulong SegmentBytes => segmentBytes;

    /// <summary>Returns null if neither role of the cluster may read the files.</summary>
    public static async Task<MemberFiles?> OpenAsync(
        ClusterOptions cluster,
        ConnectionSettings own,
        CancellationToken cancellation
    ) =>
        await OpenAsync(own, cancellation)
        ?? (
            cluster is { RepairLogin: { } repair, Repair: not RepairMode.Observe }
                ? await OpenAsync(repair.ApplyTo(own), cancellation)
                : null
        );

    /// <summary>Checks whether a directory of <see cref="ListKeptAsync"/> is that of the hook.</summary>
    public static bool IsOfHook(string place) => place.Contains(".rescue/", StringComparison.Ordinal);

    /// <summary>Returns the directories of WAL that a hook, a rescue or a rejoin may have kept.</summary>
    public async Task<List<string>> ListKeptAsync() =>
        [
            .. (await ListAsync(".rescue"))
                .Keys.Where(name => !name.StartsWith(HookNotes.Prefix, StringComparison.Ordinal))
                .Select(name => $".rescue/{name}/pg_wal"),
            .. (await ListAsync(WalFunctions.Fallback)).Keys.Select(name => $"{WalFunctions.Fallback}/{name}/pg_wal"),
            .. (await ListAsync("/..")).Keys.Select(suffix => $"{suffix}/pg_wal"),
            .. (await ListAsync("/base")).Keys.Select(suffix => $"/base/pgsql_tmp{suffix}/old/pg_wal"),
        ];

    /// <summary>Returns the names in a directory, each with its age when the server started.</summary>
    public async Task<Dictionary<string, TimeSpan>> ListAsync(string path)
    {
        var entries = new Dictionary<string, TimeSpan>();
        foreach (var line in (await CallAsync(WalFunctions.List, path))?.Split('\n') ?? [])
        {
            if (
                line.Split(' ') is [var name, var age]
                && int.TryParse(age, CultureInfo.InvariantCulture, out var seconds)
            )
                entries[name] = TimeSpan.FromSeconds(seconds);
        }
        return entries;
    }

    /// <summary>Returns up to <see cref="PieceBytes"/>; none if the file is missing.</summary>
    public async Task<byte[]> ReadAsync(string path, ulong start) =>
        Convert.FromBase64String(await CallAsync(WalFunctions.Read, path, $"{start}", $"{PieceBytes}") ?? "");

    public async Task<MemberHooks> ReadHooksAsync(InstanceId instance)
    {
        var notes = (await ListAsync(".rescue")).Keys.Order(StringComparer.Ordinal).ToArray();
        var rewind = await ReadHookAsync(MemberHooks.RewindName);
        return new(instance, rewind, await ReadHookAsync(MemberHooks.CatchUpName))
        {
            IsUnwritable = rewind is HookState.Installed && await IsUnwritableAsync(),
            Removed = [.. HookNotes.Read(notes, HookNotes.Removed)],
            HasWatch = await ReadHookAsync(MemberHooks.WatchName) is not HookState.Missing,
            TokenDigest = HookNotes.Read(notes, HookNotes.Token).FirstOrDefault(),
        };
    }

    public ValueTask DisposeAsync() => session.DisposeAsync();

    /// <summary>Returns null if the role may not read the files.</summary>
    public static async Task<MemberFiles?> OpenAsync(ConnectionSettings login, CancellationToken cancellation)
    {
        var session = await PostgresConnection.OpenAsync(login, Timeout, cancellation);
        MemberFiles? files = null;
        try
        {
            if (
                await session.QueryRowAsync(AccessSql) is [var superuser, var usable, { } size]
                && (superuser is "on" || usable is "t")
            )
                files = new(session, superuser is "on", ulong.Parse(size, CultureInfo.InvariantCulture));
            return files;
        }
        finally
        {
            if (files is null)
                await session.DisposeAsync();
        }
    }

    async Task<HookState> ReadHookAsync(string name) =>
        await CallAsync(WalFunctions.Hook, $".rescue/hooks/{name}") switch
        {
            "installed" => HookState.Installed,
            "broken" => HookState.Broken,
            _ => HookState.Missing,
        };

    async Task<bool> IsUnwritableAsync()
    {
        try
        {
            if (isSuperuser || await session.QueryRowAsync($"SELECT {WalFunctions.HasWriteCheck}") is ["t"])
                await session.QueryAsync(isSuperuser ? WalFunctions.WriteCheck : WalFunctions.WriteCheckCall);
            return false;
        }
        // Another error, such as a site's ban on programs, says nothing about the directory.
        catch (ServerErrorException fault)
        {
            return fault.SqlState is ProgramFailed;
        }
    }

    /// <summary>A path that the server cannot open counts as missing, so that it hides no other one.</summary>
    async Task<string?> CallAsync(WalFunction function, params string[] values)
    {
        try
        {
            return (await session.QueryRowAsync(function.CallWith(values, isSuperuser)))[0];
        }
        catch (ServerErrorException fault) when (fault.SqlState is SqlStates.InsufficientPrivilege or NotADirectory)
        {
            return null;
        }
    }
}
