using System.Text.Json.Nodes;
using Primacy.DataDirectory;
using Primacy.Saving.Fetching;
using Primacy.Topology;

namespace Primacy.Hooks;

/// <summary>A server on this host with its HA manager, and the changes that hooks make to them.</summary>
/// <param name="ConfiguredDirectory">The data directory as the manager and the server name it.</param>
/// <param name="Process">The manager; null if it does not run.</param>
internal sealed record ManagedMember(
    HaManagers Manager,
    ManagerConfiguration Configuration,
    string ConfiguredDirectory,
    Account Owner,
    ManagerProcess? Process
)
{
    public const UnixFileMode Private = UnixFileMode.UserRead | UnixFileMode.UserWrite;

    public const UnixFileMode Executable = Private | UnixFileMode.UserExecute;

    public const string Outdated = "The hook is from another version of Primacy; 'primacy hooks install' renews it.";

    /// <summary>The end of the name of <see cref="HookDirectory"/>.</summary>
    public const string HookSuffix = ".hooks";

    /// <summary>The data directory, without symbolic links.</summary>
    public string DataDirectory { get; } = RejoinDirectories.ResolveLinks(ConfiguredDirectory);

    public string ManagerName => Manager is HaManagers.Patroni ? "Patroni" : "repmgr";

    /// <summary>The directory of all that the hooks keep. Neither a rewind nor a clone changes it.</summary>
    public string KeptDirectory => $"{DataDirectory}.rescue";

    /// <summary>The directory of the markers, which the service reads. Version 0.4 had the hooks there, too.</summary>
    public string MarkerDirectory => $"{KeptDirectory}/hooks";

    /// <summary>
    /// The directory of all that the manager's file names, which has to last as long as that file. A rewind would
    /// delete it within the data directory.
    /// </summary>
    public string HookDirectory =>
        Configuration.Path.StartsWith($"{DataDirectory}/", StringComparison.Ordinal)
            ? MarkerDirectory
            : Configuration.Path + HookSuffix;

    /// <summary>False on a new volume, and until a clone has copied the control file, which comes last.</summary>
    public bool HasServer => File.Exists($"{DataDirectory}/{DataFiles.Control}");

    public bool IsRunning => HasServer && new LocalServer(DataDirectory, "", []).IsRunning;

    /// <summary>The directory in which the manager finds PostgreSQL's programs without the hooks.</summary>
    public string Programs =>
        Manager is HaManagers.Repmgr && TemplatedRewind is not null ? FindPrograms()
        : Configuration.GetFormer(Manager is HaManagers.Patroni ? "bin_dir" : "pg_bindir") is { } configured
            ? Path.GetFullPath($"{configured}".TrimEnd('/'), Process?.WorkingDirectory ?? "/")
        : Process
            ?.Variables.GetValueOrDefault("PATH")
            ?.Split(':')
            .FirstOrDefault(one => File.Exists($"{one}/pg_rewind"))
            ?? FindPrograms();

    /// <summary>The setting by which the manager finds the rewind hook.</summary>
    public string RewindSetting => Manager is HaManagers.Patroni ? "bin_name" : "pg_bindir";

    /// <summary>The path of a rewind hook in a setting that Primacy has not written; null if there is none.</summary>
    public string? TemplatedRewind
    {
        get
        {
            var former = Configuration.GetFormer(RewindSetting);
            var path = former is JsonObject names ? $"{names["pg_rewind"]}" : $"{former}";
            return Array.Exists(
                [".", ".rescue/"],
                one => path.Contains(one + ManagerConfiguration.BinSuffix, StringComparison.Ordinal)
            )
                ? path
                : null;
        }
    }

    /// <summary>Returns a path, or its nearest parent that exists.</summary>
    public static string FindExisting(string path) =>
        Path.Exists(path) || Path.GetDirectoryName(path) is not { } parent ? path : FindExisting(parent);

    /// <summary>Returns a setting of repmgr, or one in Patroni's section "postgresql"; null if it is empty.</summary>
    public string? GetSetting(string name) => Configuration.Get(name)?.ToString();

    /// <inheritdoc cref="ManagerConfiguration.GetFormer"/>
    public string? GetFormerSetting(string name) => Configuration.GetFormer(name)?.ToString();

    public HookChange Set(string name, JsonNode value) => Configuration.Set(name, value);

    public HookChange Reset(string name) => Configuration.Reset(name);

    /// <summary>Keeps a removal from deleting a program that the template would name again.</summary>
    /// <param name="text">A part of the setting's value.</param>
    /// <exception cref="HookException">The hooks have files on this member.</exception>
    public void RefuseRemoval(string setting, string text)
    {
        if (Directory.Exists(HookDirectory) || Directory.Exists(MarkerDirectory))
            throw new HookException(
                $"{setting} in {Configuration.FindSource(text)} names the hook, and was not written by Primacy: take "
                    + "the hook out of that setting, also in the file's template, and repeat this"
            );
    }

    public HookChange Write(string path, string content, UnixFileMode mode) =>
        new($"Write {path}", cancellation => Owner.WriteAsync(path, content, mode, cancellation))
        {
            IsDone = File.Exists(path) && new FileInfo(path).UnixFileMode == mode && File.ReadAllText(path) == content,
        };

    public HookChange Link(string path, string target) =>
        Run($"Link {path} to {target}", """mkdir -p "${1%/*}"; ln -sfnT "$2" "$1" """, path, target) with
        {
            IsDone = new FileInfo(path).LinkTarget == target,
        };

    public HookChange Delete(string path) =>
        Run($"Delete {path}", """rm -rf "$1" """, path) with
        {
            IsDone = !Path.Exists(path),
        };

    /// <summary>Returns a change that runs a shell script as the server's user.</summary>
    public HookChange Run(string description, string script, params string[] values) =>
        new(description, cancellation => Owner.RunScriptAsync(script, values, cancellation));

    /// <summary>
    /// Writes the marker by which the service knows a hook. It counts while a file contains a text. It lies among the
    /// hook's files and is only linked, so that it disappears with them.
    /// </summary>
    /// <param name="file">That file; null for the manager's configuration.</param>
    /// <param name="program">A program that must exist as well; null if the hook works without one.</param>
    public IEnumerable<HookChange> Mark(string hook, string text, string? file = null, string? program = null)
    {
        file ??= Configuration.FindSource(text);
        yield return Write($"{HookDirectory}/{hook}", $"{file}\n{text}\n{program}", Private);
        if (HookDirectory != MarkerDirectory)
            yield return Link(MarkerOf(hook), $"{HookDirectory}/{hook}") with
            {
                Description = $"Link {MarkerOf(hook)}, which shows the hook to Primacy's service",
            };
    }

    public HookChange Unmark(string hook) => Delete(MarkerOf(hook));

    public bool IsMarked(string hook) => File.Exists(MarkerOf(hook));

    /// <summary>Replaces the notes of a kind; see <see cref="HookNotes"/>.</summary>
    /// <param name="value">The rest of the note's name; null for no note.</param>
    public IEnumerable<HookChange> SetNote(string kind, string? value)
    {
        var path = $"{KeptDirectory}/{kind}{value}";
        foreach (var former in Directory.Exists(KeptDirectory) ? Directory.GetFiles(KeptDirectory, $"{kind}*") : [])
        {
            if (value is null || former != path)
                yield return Delete(former);
        }
        if (value is not null)
            yield return Write(path, "", Private) with
            {
                Description = $"Write {path}, for Primacy's service",
            };
    }

    /// <summary>Creates a directory that belongs to the server's user.</summary>
    public async Task<List<HookChange>> PlanCreateAsync(string path, CancellationToken cancellation)
    {
        if (Directory.Exists(path))
            return [];
        var writer = await FindWriterAsync(FindExisting(Path.GetDirectoryName(path)!), cancellation);
        const string Create = """(umask 022; mkdir -p "${1%/*}/"); mkdir "$1"; chown -h "$2": "$1" """;
        return [new($"Create {path}", stop => writer.RunScriptAsync(Create, [path, Owner.Name], stop))];
    }

    /// <summary>Creates <see cref="KeptDirectory"/>, under each name that the data directory has.</summary>
    public async Task<List<HookChange>> PlanDirectoryAsync(CancellationToken cancellation)
    {
        var changes = await PlanCreateAsync(KeptDirectory, cancellation);
        var parent = RejoinDirectories.ResolveLinks(Path.GetDirectoryName(ConfiguredDirectory)!);
        var alias = Path.Combine(parent, $"{Path.GetFileName(ConfiguredDirectory)}.rescue");
        if (RejoinDirectories.ResolveLinks(alias) != RejoinDirectories.ResolveLinks(KeptDirectory))
        {
            var writer = await FindWriterAsync(parent, cancellation);
            changes.Add((this with { Owner = writer }).Link(alias, KeptDirectory));
        }
        return changes;
    }

    /// <summary>Returns the server's user if that may change a file or directory, and otherwise root.</summary>
    /// <param name="path">A path without symbolic links.</param>
    /// <exception cref="HookException">It takes root, and this process is not root or could be misled.</exception>
    public async Task<Account> FindWriterAsync(string path, CancellationToken cancellation)
    {
        if (await Owner.SucceedsAsync("""[ -w "$1" ] || [ -O "$1" ]""", path, cancellation))
            return Owner;
        if (!Environment.IsPrivilegedProcess)
            throw new HookException($"{Owner.Name} may not change {path}: run this as root");
        return await Owner.FindControlledPartAsync(path, cancellation) is { } part
            ? throw new HookException(
                $"root does not write to {path}, because another user could redirect that in {part}. "
                    + $"Let {Owner.Name} write to the first directory, or only root to the second"
            )
            : Account.Current;
    }

    public HookChange Reload() =>
        Run(
            $"Make {ManagerName} read its configuration again. PostgreSQL keeps running",
            """kill -s HUP "$1" """,
            $"{Process?.Id}"
        ) with
        {
            IsDone = Process is null,
        };

    string MarkerOf(string hook) => $"{MarkerDirectory}/{hook}";

    /// <summary>Without a server, it takes those in PATH, of the last installation, or of the newest package.</summary>
    string FindPrograms()
    {
        var remedy =
            Manager is HaManagers.Repmgr && TemplatedRewind is not null
                ? "add its directory to PATH"
                : $"set its directory in {Configuration.Path} or in PATH";
        if (HasServer)
        {
            var version = LocalServer.ReadVersion(DataDirectory);
            try
            {
                return Path.GetDirectoryName(LocalServer.Open(DataDirectory, null, null).Programs.PathOf("postgres"))!;
            }
            catch (RejoinException fault)
            {
                throw new HookException($"pg_controldata of PostgreSQL {version} was not found: {remedy}", fault);
            }
        }
        string[] packages =
        [
            .. Directory.Exists("/usr/lib/postgresql") ? Directory.GetDirectories("/usr/lib/postgresql") : [],
            .. Directory.GetDirectories("/usr", "pgsql-*"),
        ];
        return (Environment.GetEnvironmentVariable("PATH") ?? "")
                .Split(':')
                .Append(new FileInfo($"{HookDirectory}/bin/programs").LinkTarget)
                .Concat(
                    packages
                        .OrderByDescending(one => one.Length)
                        .ThenByDescending(one => one, StringComparer.Ordinal)
                        .Select(one => $"{one}/bin")
                )
                .FirstOrDefault(one => File.Exists($"{one}/pg_rewind"))
            ?? throw new HookException($"pg_rewind was not found: {remedy}");
    }
}
