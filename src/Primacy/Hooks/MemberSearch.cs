using Primacy.Analysis;
using Primacy.DataDirectory;
using Primacy.Topology;

namespace Primacy.Hooks;

/// <summary>Finds the members on this host: by their managers' processes, and by the packages' usual files.</summary>
internal sealed class MemberSearch(CancellationToken cancellation)
{
    const string UsualOwner = "postgres";

    readonly List<ManagerProcess> _processes = ManagerProcess.List();

    /// <summary>The reasons why a process or a given file has not led to a member.</summary>
    readonly List<string> _faults = [];

    /// <param name="data">Selects one of several members.</param>
    /// <param name="configFile">The manager's configuration, if it is not found.</param>
    /// <exception cref="HookException">There is no such member, or there are several.</exception>
    public async Task<ManagedMember> FindAsync(string? data, string? configFile)
    {
        var members = (await ListAsync(configFile)).FindAll(one => data is null || one.DataDirectory == Resolve(data));
        if (members.Exists(one => one.Process is not null))
            members.RemoveAll(one => one.Process is null);
        if (members.Exists(one => one.HasServer))
            members.RemoveAll(one => one is { HasServer: false, Process: null });
        return members switch
        {
            [var only] when data is null && HasGuessedDirectory(only) => throw new HookException(
                $"data_dir in {only.Configuration.Path} is relative, and Patroni does not run: start it, or run this "
                    + "in its working directory and confirm the data directory with -D"
            ),
            [var only] => only,
            [] when _faults is [var fault, ..] => throw new HookException(fault),
            [] => throw new HookException(
                $"no Patroni or repmgr was found {(data is null ? "on this host" : $"for {data}")}: run this on a "
                    + "member, and name patroni.yml or repmgr.conf with --manager-config"
            ),
            _ => throw new HookException(
                $"this host has {HumanReadable.Count(members.Count, "member")}: choose one with "
                    + string.Join(" or ", members.Select(one => $"-D {one.DataDirectory}"))
            ),
        };
    }

    public async Task<List<ManagedMember>> ListAsync(string? configFile = null)
    {
        var named = configFile is null
            ? _processes.Select(one => one.ConfigFile).OfType<string>().ToList()
            : [configFile];
        var members = new List<ManagedMember>();
        foreach (var file in named.Concat(configFile is null ? ListUsualFiles() : []))
        {
            try
            {
                members.Add(await OpenAsync(Resolve(file)));
            }
            catch (Exception fault) when (fault is HookException or IOException or UnauthorizedAccessException)
            {
                if (named.Contains(file))
                    _faults.Add(fault.Message);
            }
        }
        if (_processes.Exists(one => one is { Manager: HaManagers.Patroni, ConfigFile: null }))
            _faults.Add("Patroni runs without a configuration file, and the hooks need one");
        return [.. members.DistinctBy(one => one.DataDirectory)];
    }

    static bool HasGuessedDirectory(ManagedMember member) =>
        member is { Manager: HaManagers.Patroni, Process: null } && !Path.IsPathRooted(member.GetSetting("data_dir"));

    static string Resolve(string path) => RejoinDirectories.ResolveLinks(Path.GetFullPath(path));

    static IEnumerable<string> ListUsualFiles()
    {
        var options = new EnumerationOptions { RecurseSubdirectories = true };
        return ((string[])["/etc/patroni", "/etc/repmgr", "/etc/postgresql"])
            .Where(Directory.Exists)
            .SelectMany(directory => Directory.GetFiles(directory, "*", options))
            .Where(file => PatroniConfiguration.IsYaml(file) || Path.GetFileName(file) is "repmgr.conf")
            .Concat(["/etc/patroni.yml", "/etc/repmgr.conf"]);
    }

    async Task<ManagedMember> OpenAsync(string file)
    {
        var isYaml = Directory.Exists(file) || PatroniConfiguration.IsYaml(file);
        var process =
            _processes.Find(one => one.ConfigFile is { } used && Resolve(used) == file)
            ?? _processes.Find(one => !isYaml && one is { Manager: HaManagers.Repmgr, ConfigFile: null });
        var manager = process?.Manager ?? (isYaml ? HaManagers.Patroni : HaManagers.Repmgr);
        (ManagerConfiguration configuration, var key) =
            manager is HaManagers.Patroni
                ? ((ManagerConfiguration)PatroniConfiguration.Open(file, process), "data_dir")
                : (new RepmgrConfiguration(file), "data_directory");
        var setting = configuration.Get(key) ?? throw new HookException($"{file} does not set {key}");
        var data = Path.GetFullPath(Path.Combine(process?.WorkingDirectory ?? "", $"{setting}"));
        var owner = await FindOwnerAsync(data);
        if (owner.Name is "root" or "UNKNOWN")
            throw new HookException($"{data} must belong to a user with a name, and not to root");
        if (owner != Account.Current && !Environment.IsPrivilegedProcess)
            throw new HookException($"run this as root or as {owner.Name}, the owner of {data}");
        // Any user can start a process with the name of a manager, and so would choose what runs as the owner.
        if (process is not null && await Account.OwnerOfAsync($"/proc/{process.Id}", cancellation) != owner)
            throw new HookException($"process {process.Id} uses {file}, but does not run as {owner.Name}");
        return new(manager, configuration, Path.TrimEndingDirectorySeparator(data), owner, process);
    }

    /// <summary>On a new volume, it is the user that can create the data directory, or else the usual one.</summary>
    async Task<Account> FindOwnerAsync(string data)
    {
        var owner = await Account.OwnerOfAsync(ManagedMember.FindExisting(data), cancellation);
        if (owner is not null && (owner.Name is not "root" || File.Exists(Path.Combine(data, "PG_VERSION"))))
            return owner;
        if (!Environment.IsPrivilegedProcess)
            return Account.Current;
        return await Account.Current.SucceedsAsync("""id "$1" """, UsualOwner, cancellation)
            ? new(UsualOwner)
            : throw new HookException($"{data} has no server yet: create that directory for the server's user");
    }
}
