using System.Globalization;
using System.Text.RegularExpressions;
using Primacy.Topology;

namespace Primacy.Scenarios;

/// <summary>The state of a member in a scenario: "b standby of=a tl=3 lsn=0/5000", or "c timed-out".</summary>
sealed record MemberLine
{
    public const string Primary = "primary";
    public const string Standby = "standby";

    const ulong OwnSystem = 7501;

    /// <summary>Not probed yet, so there is no result at all.</summary>
    public const string Silent = "silent";

    public required string Name { get; init; }

    /// <summary>"primary", "standby", "silent", or a failure such as "timed-out".</summary>
    public required string Kind { get; init; }

    public uint? Timeline { get; init; }

    public Lsn? Lsn { get; init; }

    /// <summary>The end of recovery; "recovered=".</summary>
    public Lsn? RecoveryEnd { get; init; }

    /// <summary>True if this postmaster has streamed; "streamed".</summary>
    public bool WasStreaming { get; init; }

    /// <summary>True if Patroni has a session; "patroni".</summary>
    public bool HasPatroni { get; init; }

    /// <summary>The upstream: a member or another host; "of=".</summary>
    public string? Of { get; init; }

    /// <summary>
    /// The host of the upstream as the standby reports it, if it differs from the member's, such as a Service; "via=".
    /// </summary>
    public string? Via { get; init; }

    /// <summary>True if it streams over a Unix socket, which has no host; "socket".</summary>
    public bool IsOnSocket { get; init; }

    /// <summary>Time since the last message of the upstream; "heard=".</summary>
    public TimeSpan? Heard { get; init; }

    /// <summary>The status of the WAL receiver; "status=".</summary>
    public string Status { get; init; } = "streaming";

    /// <summary>The application name of its replication connection; "as=".</summary>
    public string? As { get; init; }

    public string? Address { get; init; }

    /// <summary>Start time of its postmaster, relative to the first one; "started=".</summary>
    public TimeSpan Started { get; init; }

    public ulong System { get; init; } = OwnSystem;

    public int Major { get; init; } = 18;

    public bool IsReadOnly { get; init; }

    /// <summary>True if Primacy has closed its databases; "fenced".</summary>
    public bool IsFenced { get; init; }

    /// <summary>True if an operator has approved that fence; "fenced=chosen".</summary>
    public bool IsFenceChosen { get; init; }

    public bool HasArchive { get; init; }

    /// <summary>True if it archives its WAL; "archiver".</summary>
    public bool HasArchiver { get; init; }

    /// <summary>
    /// True if the monitoring role lacks pg_monitor and cannot see clients, standbys and upstream; "hidden".
    /// </summary>
    public bool IsHidden { get; init; }

    public int? Clients { get; init; } = 0;

    /// <summary>The rollbacks that each poll adds; "rollbacks=".</summary>
    public int Rollbacks { get; init; }

    /// <summary>The transactions that end in each poll; "writes=".</summary>
    public int Writes { get; init; }

    /// <summary>The addresses of active clients; "from=".</summary>
    public EquatableArray<string> ActiveHosts { get; init; }

    /// <summary>The age of a delayed observation; "age=".</summary>
    public TimeSpan Age { get; init; }

    /// <summary>The standbys it reports, if these are not all members that follow it; "lists=".</summary>
    public EquatableArray<string>? Lists { get; init; }

    /// <summary>Time since its last reply to the upstream; "replied=".</summary>
    public TimeSpan Replied { get; init; }

    /// <summary>Free connections; "free=".</summary>
    public int Free { get; init; } = 90;

    /// <summary>Sessions whose commit waits for synchronous standbys; "waiting=".</summary>
    public int Waiting { get; init; }

    /// <summary>How long the oldest of them has waited; "waited=".</summary>
    public TimeSpan Waited { get; init; }

    /// <summary>True if writes fail for lack of space; "disk=full".</summary>
    public bool IsDiskFull { get; init; }

    /// <summary>The setting synchronous_standby_names, with '+' for spaces; "sync-names=".</summary>
    public string SynchronousNames { get; init; } = "";

    /// <summary>The state of a standby at its upstream: async, sync or quorum; "sync=".</summary>
    public string SyncState { get; init; } = "async";

    /// <summary>The member whose server this name leads to; "same-as=".</summary>
    public string? SameAs { get; init; }

    /// <summary>The addresses of its host name; "addresses=".</summary>
    public EquatableArray<string> Addresses { get; init; }

    /// <summary>Whether it is reached through a proxy; "proxy".</summary>
    public bool IsBehindProxy { get; init; }

    /// <summary>Further standbys that are not declared, as name@address; "others=".</summary>
    public EquatableArray<string> Others { get; init; }

    /// <summary>The time by which it may lag by design; "delay=".</summary>
    public TimeSpan Delay { get; init; }

    /// <summary>The reason for a pause of replay: "paused" on request, "paused=limit" or "paused=unknown".</summary>
    public string? Pause { get; init; }

    /// <summary>The setting of a recovery target; "target=".</summary>
    public string? Target { get; init; }

    /// <summary>The wait of replay; "waits=delay" or "waits=conflict".</summary>
    public ReplayWait ReplayWait { get; init; }

    /// <summary>True if primary_conninfo is set; "conninfo".</summary>
    public bool HasConninfo { get; init; }

    /// <summary>True if synchronous_commit is local; "local".</summary>
    public bool CommitsLocally { get; init; }

    /// <summary>The time by which its clock is ahead; "clock=".</summary>
    public TimeSpan Clock { get; init; }

    /// <summary>The end of the WAL that was received; "received=".</summary>
    public Lsn? Received { get; init; }

    /// <summary>The time since the last replayed commit; "lag=".</summary>
    public TimeSpan? Lag { get; init; }

    /// <summary>The process ID of its WAL receiver; "receiver=".</summary>
    public int? Receiver { get; init; }

    /// <summary>True if new connections get no response; "logins=timeout".</summary>
    public bool AreLoginsFailing { get; init; }

    public bool IsAnswer => Kind is Primary or Standby;

    public static MemberLine Parse(string line)
    {
        var words = line.Split(' ', StringSplitOptions.RemoveEmptyEntries);
        if (words.Length < 2)
            throw new ScenarioException($"'{line}': expected a name, a role or failure, and settings.");
        var read = new MemberLine { Name = words[0], Kind = words[1] };
        if (!read.IsAnswer && read.Kind != Silent && ProbeFailureNames.Find(read.Kind) is null)
            throw new ScenarioException($"'{line}': '{read.Kind}' is neither a role nor a failure.");
        return words.Skip(2).Aggregate(read, (current, word) => current.With(word));
    }

    MemberLine With(string word)
    {
        var parts = word.Split('=', 2);
        var value = parts.Length > 1 ? parts[1] : "";
        return parts[0] switch
        {
            "tl" => this with { Timeline = uint.Parse(value, CultureInfo.InvariantCulture) },
            "lsn" => this with { Lsn = Primacy.Topology.Lsn.Parse(value) },
            "recovered" => this with { RecoveryEnd = Primacy.Topology.Lsn.Parse(value) },
            "streamed" => this with { WasStreaming = true },
            "patroni" => this with { HasPatroni = true },
            "of" => this with { Of = value },
            "via" => this with { Via = value },
            "status" => this with { Status = value },
            "as" => this with { As = value },
            "system" => this with { System = ulong.Parse(value, CultureInfo.InvariantCulture) },
            _ => WithRare(parts[0], value),
        };
    }

    MemberLine WithRare(string key, string value) =>
        key switch
        {
            "address" => this with { Address = value },
            "read-only" => this with { IsReadOnly = true },
            "hidden" => this with { IsHidden = true, Clients = null },
            "archive" => this with { HasArchive = true },
            "archiver" => this with { HasArchiver = true },
            "clients" => this with { Clients = value == "?" ? null : int.Parse(value, CultureInfo.InvariantCulture) },
            "started" => this with { Started = ScenarioDuration.Parse(value) },
            "socket" => this with { IsOnSocket = true },
            "heard" => this with { Heard = ScenarioDuration.Parse(value) },
            "replied" => this with { Replied = ScenarioDuration.Parse(value) },
            "age" => this with { Age = ScenarioDuration.Parse(value) },
            "lists" => this with { Lists = [.. value.Split(',', StringSplitOptions.RemoveEmptyEntries)] },
            _ => WithOperation(key, value),
        };

    MemberLine WithOperation(string key, string value) =>
        key switch
        {
            "free" => this with { Free = int.Parse(value, CultureInfo.InvariantCulture) },
            "disk" => this with { IsDiskFull = value is "full" },
            "logins" => this with { AreLoginsFailing = value is "timeout" },
            "waiting" => this with { Waiting = int.Parse(value, CultureInfo.InvariantCulture) },
            "waited" => this with { Waited = ScenarioDuration.Parse(value) },
            "sync-names" => this with { SynchronousNames = value.Replace('+', ' ') },
            "sync" => this with { SyncState = value },
            "same-as" => this with { SameAs = value },
            "addresses" => this with { Addresses = [.. value.Split(',')] },
            "proxy" => this with { IsBehindProxy = true },
            "others" => this with { Others = [.. value.Split(',')] },
            "delay" => this with { Delay = ScenarioDuration.Parse(value) },
            "received" => this with { Received = Primacy.Topology.Lsn.Parse(value) },
            "lag" => this with { Lag = ScenarioDuration.Parse(value) },
            _ => WithRecovery(key, value),
        };

    MemberLine WithRecovery(string key, string value) =>
        key switch
        {
            "paused" => this with { Pause = value },
            "target" => this with { Target = value },
            "waits" => this with { ReplayWait = Enum.Parse<ReplayWait>(value, ignoreCase: true) },
            "conninfo" => this with { HasConninfo = true },
            "major" => this with { Major = int.Parse(value, CultureInfo.InvariantCulture) },
            "rollbacks" => this with { Rollbacks = int.Parse(value, CultureInfo.InvariantCulture) },
            "writes" => this with { Writes = int.Parse(value, CultureInfo.InvariantCulture) },
            "from" => this with { ActiveHosts = [.. value.Split(',')] },
            "fenced" => this with { IsFenced = true, IsFenceChosen = value is "chosen" },
            "local" => this with { CommitsLocally = true },
            "receiver" => this with { Receiver = int.Parse(value, CultureInfo.InvariantCulture) },
            "clock" => this with { Clock = ScenarioDuration.Parse(value) },
            _ => throw new ScenarioException($"{Name}: unknown setting '{key}'."),
        };

    public override string ToString()
    {
        var words = new List<string> { Name, Kind };
        Add(words, "tl", Timeline);
        Add(words, "lsn", Lsn);
        Add(words, "recovered", RecoveryEnd);
        if (WasStreaming)
            words.Add("streamed");
        Add(words, "of", Of);
        if (System != OwnSystem)
            Add(words, "system", System);
        if (Started > TimeSpan.Zero)
            words.Add($"started={ScenarioDuration.Format(Started)}");
        if (Age > TimeSpan.Zero)
            words.Add($"age={ScenarioDuration.Format(Age)}");
        if (Replied > TimeSpan.Zero)
            words.Add($"replied={ScenarioDuration.Format(Replied)}");
        if (Lists is { } lists)
            words.Add($"lists={string.Join(',', lists)}");
        return string.Join(' ', words);
    }

    static void Add<T>(List<string> words, string key, T? value)
    {
        if (value is not null)
            words.Add($"{key}={value}");
    }
}

/// <summary>The names of failures in scenarios: TimedOut is "timed-out".</summary>
static partial class ProbeFailureNames
{
    static readonly Dictionary<string, ProbeFailure> ByWord = Enum.GetValues<ProbeFailure>().ToDictionary(Write);

    public static ProbeFailure? Find(string word) => ByWord.TryGetValue(word, out var failure) ? failure : null;

    public static string Write(ProbeFailure failure) =>
        InnerCapital().Replace(failure.ToString(), "-$0").ToLowerInvariant();

    [GeneratedRegex("(?<!^)[A-Z]")]
    private static partial Regex InnerCapital();
}

/// <summary>Expands lines for several members: "n2..n40 standby of=n1".</summary>
static class MemberRange
{
    public static IEnumerable<string> Expand(string line)
    {
        var trimmed = line.Trim();
        var name = trimmed.Split(' ')[0];
        return Names(name).Select(one => one + trimmed[name.Length..]);
    }

    /// <summary>Expands "n1..n3" to n1, n2 and n3.</summary>
    public static IEnumerable<string> Names(string range)
    {
        if (range.Split("..") is not [var first, var last])
            return [range];
        var prefix = first.TrimEnd([.. "0123456789"]);
        var (from, to) = (Number(first), Number(last));
        return Enumerable.Range(from, to - from + 1).Select(number => $"{prefix}{number}");

        int Number(string text) => int.Parse(text[prefix.Length..], CultureInfo.InvariantCulture);
    }
}
