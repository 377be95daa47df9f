using System.Globalization;
using System.Security.Cryptography;
using System.Text.Json;
using System.Text.Json.Serialization;
using Primacy.Files;
using Primacy.Postgres;

namespace Primacy.DataDirectory;

/// <summary>
/// The directory of one rejoin, inside the data directory. New files and blocks are collected in it, and then exchanged
/// with the server's, which stay in it. The exchange needs no primary, and can be repeated or reversed from any point.
/// </summary>
/// <remarks>
/// Each tree has the layout of a data directory. Its tablespaces, and WAL on another volume, are links to a directory
/// with the workspace's name on that volume, so that a file never changes its volume.
/// </remarks>
internal sealed class RejoinWorkspace(string data, string suffix)
{
    /// <summary>The ending of all names of this rejoin: ".rejoin-TIME".</summary>
    public string Suffix => suffix;

    public string Root => Path.Combine(data, "base", Name);

    /// <summary>The files of the primary. A file that the server keeps has only the blocks that differ.</summary>
    public string New => Path.Combine(Root, "new");

    /// <summary>The files that were replaced or removed.</summary>
    public string Old => Path.Combine(Root, "old");

    /// <summary>The blocks that were overwritten, at their positions in sparse files.</summary>
    public string Blocks => Path.Combine(Root, "blocks");

    /// <summary>The unlogged tables of a crashed server.</summary>
    public string Unlogged => Path.Combine(Root, "unlogged");

    /// <summary>Links to the data, through which a crashed server is recovered.</summary>
    public string Recovery => Path.Combine(Root, "recovery");

    public RejoinJournal Journal { get; private set; } = new();

    /// <summary>Whether the data directory is a mixture of old and new files.</summary>
    public bool IsExchanging => Journal.Phase is not RejoinPhase.Preparing && !HasControl(data);

    /// <summary>Whether the server's files have been replaced.</summary>
    public bool IsInstalled => Journal.Phase is RejoinPhase.Installing or RejoinPhase.Removing;

    /// <summary>
    /// Whether the exchange can be reversed. A server changes its control file before it replays WAL.
    /// </summary>
    public bool IsReversible => IsExchanging || (IsInstalled && Journal.Control == HashControl(data));

    string Name => DataFiles.Temporary + Suffix;

    string JournalFile => Path.Combine(Root, "journal.json");

    /// <summary>Returns the workspace of the rejoin that has not ended; null if there is none.</summary>
    public static RejoinWorkspace? FindOpen(string data)
    {
        var open = Directory
            .GetDirectories(Path.Combine(data, "base"), $"{DataFiles.Temporary}.rejoin-*")
            .Select(path => new RejoinWorkspace(data, Path.GetExtension(path)))
            .FirstOrDefault(one => File.Exists(one.JournalFile));
        open?.Journal = JsonSerializer.Deserialize(
            File.ReadAllBytes(open.JournalFile),
            RejoinJson.Default.RejoinJournal
        )!;
        return open;
    }

    /// <summary>Returns the value of <see cref="RejoinJournal.Source"/> for a primary.</summary>
    public static string SourceOf(ConnectionSettings primary, uint timeline) =>
        $"{primary.Host}:{primary.Port} on timeline {timeline}";

    /// <summary>Returns whether this rejoin has already chosen a primary, and fetched its files.</summary>
    public bool IsFor(MemberAnswer primary) => Journal.Source == SourceOf(primary.Connection, primary.Timeline);

    public void Open() => Write(new());

    /// <summary>Returns the path for an export, which no earlier run has used.</summary>
    public string NameRows(DateTimeOffset at)
    {
        var name = at.ToString("'rows-'HHmmss", CultureInfo.InvariantCulture);
        return Directory.GetDirectories(Root, $"{name}*") is [] ? Path.Combine(Root, name) : NameRows(at.AddSeconds(1));
    }

    /// <summary>Returns the directories of the workspace on all volumes.</summary>
    public IEnumerable<string> ListDirectories() =>
        DataFiles
            .ListTablespaces(Old)
            .Select(link => LocationOf(link.Target))
            .Concat(ListVolumes().Select(one => one.Target))
            .Select(directory => Path.Combine(directory, Name))
            .Prepend(Root)
            .Distinct()
            .Where(Directory.Exists);

    /// <summary>Returns the part of a tree in a directory outside of the data directory.</summary>
    public string PartIn(string directory, string tree) => Path.Combine(directory, Name, Path.GetFileName(tree));

    /// <summary>Returns the directory of the WAL if it is on another volume than the workspace; else null.</summary>
    public string? FindWalVolume()
    {
        var wal = RejoinDirectories.ResolveLinks(Path.Combine(data, DataFiles.Wal));
        var own = RejoinDirectories.MountPointOf(RejoinDirectories.ResolveLinks(Root));
        return RejoinDirectories.MountPointOf(wal) == own ? null : wal;
    }

    /// <summary>Creates a tree with all directories of the server, and without its files.</summary>
    public void CreateTree(string tree)
    {
        DataFiles.CreateDirectory(data, tree);
        DataFiles.CreateDirectory(tree, "pg_tblspc");
        foreach (var (path, target) in ListVolumes().Where(one => !Path.Exists(Path.Combine(tree, one.Path))))
        {
            DataFiles.CreateDirectory(data, PartIn(target, tree));
            Directory.CreateSymbolicLink(Path.Combine(tree, path), PartIn(target, tree));
            DurableFile.SyncDirectory(Path.Combine(target, Name));
        }
        DataFiles.CopyDurably(Path.Combine(data, "PG_VERSION"), Path.Combine(tree, "PG_VERSION"));
        DataFiles.Move(data, tree, DataFiles.List(data).Where(entry => entry.Bytes is null));
    }

    /// <summary>Deletes a tree on all volumes.</summary>
    public void DeleteTree(string tree)
    {
        var linked = DataFiles.ListTablespaces(tree).Select(link => LocationOf(link.Target));
        foreach (var directory in linked.Concat(ListVolumes().Select(one => one.Target)).ToArray())
        {
            if (Directory.Exists(PartIn(directory, tree)))
                Directory.Delete(PartIn(directory, tree), recursive: true);
            DeleteIfEmpty(Path.Combine(directory, Name));
        }
        if (Directory.Exists(tree))
            Directory.Delete(tree, recursive: true);
    }

    /// <summary>Saves what <see cref="New"/> will overwrite, and exchanges the files.</summary>
    /// <param name="journal">The plan. Without a tree <see cref="New"/>, only the configuration is saved.</param>
    public void Install(RejoinJournal journal)
    {
        var hasFiles = Directory.Exists(New);
        journal = journal with
        {
            Configuration = StandbyConfiguration.Read(data),
            Control = HashControl(hasFiles ? New : data),
        };
        if (hasFiles)
        {
            CreateTree(Old);
            if (journal.Kept.Count > 0)
                CreateTree(Blocks);
            else
                DirectoryCopy.CopyConfiguration(data, Old);
            Patch(journal, data, Blocks);
        }
        Write(journal with { Phase = hasFiles ? RejoinPhase.Saving : RejoinPhase.Installing });
        if (hasFiles)
            DataFiles.Move(data, Old, DataFiles.Control);
        Continue();
    }

    /// <summary>Reverses the exchange. The server must be stopped, and <see cref="IsReversible"/>.</summary>
    public void Undo()
    {
        StandbyConfiguration.Restore(data, Journal.Configuration);
        if (Journal.Phase is RejoinPhase.Saving || !HasControl(Old))
            Write(Journal with { Phase = RejoinPhase.Restoring });
        else if (IsInstalled)
        {
            Write(Journal with { Phase = RejoinPhase.Removing });
            DataFiles.Move(data, null, DataFiles.Control);
        }
        Continue();
        Clean();
    }

    /// <summary>Completes the exchange, or its reversal, if one has begun.</summary>
    public void Continue()
    {
        if (!IsExchanging)
            return;
        if (Journal.Phase is RejoinPhase.Saving)
        {
            TakeOut(Old);
            Write(Journal with { Phase = RejoinPhase.Installing });
        }
        if (Journal.Phase is RejoinPhase.Removing)
        {
            TakeOut(null);
            Patch(Journal, Blocks, data);
            Write(Journal with { Phase = RejoinPhase.Restoring });
        }
        if (Journal.Phase is RejoinPhase.Installing)
            Patch(Journal, New, data);
        PutIn(Journal.Phase is RejoinPhase.Installing ? New : Old);
    }

    /// <summary>Deletes everything that is neither part of an exchange nor a former file of the server.</summary>
    public void Clean()
    {
        DeleteTree(Recovery);
        DeleteTree(New);
        if (IsInstalled || HasControl(Old))
            return;
        Open();
        DeleteTree(Old);
        DeleteTree(Blocks);
    }

    /// <summary>Ends the rejoin, and deletes the workspace if nothing is kept in it.</summary>
    public void Close()
    {
        if (File.Exists(JournalFile))
            File.Delete(JournalFile);
        DeleteIfEmpty(Root);
    }

    IEnumerable<(string Path, string Target)> ListVolumes() =>
        DataFiles.ListTablespaces(data).Concat(FindWalVolume() is { } wal ? [(DataFiles.Wal, wal)] : []);

    /// <summary>Returns the directory of a tablespace, given its part of a tree.</summary>
    string LocationOf(string part) => part.Split($"/{Name}/")[0];

    void TakeOut(string? to)
    {
        var entries = ListExchanged(data);
        DataFiles.Move(data, to, entries);
        // The directories of databases that the other side does not have.
        foreach (var (path, _) in entries.Where(entry => entry.Bytes is null && entry.Path.Contains('/')).Reverse())
            DeleteIfEmpty(Path.Combine(data, path));
    }

    void PutIn(string tree)
    {
        var wanted = DataFiles.ListTablespaces(tree).Select(link => (link.Path, LocationOf(link.Target))).ToArray();
        var present = DataFiles.ListTablespaces(data).ToArray();
        foreach (var (path, _) in present.Except(wanted))
            File.Delete(Path.Combine(data, path));
        foreach (var (path, target) in wanted.Except(present))
            Directory.CreateSymbolicLink(Path.Combine(data, path), target);
        // pg_basebackup writes a tablespace that could not be mapped to its final place.
        var inPlace = DataFiles.ListTablespaces(tree).Intersect(wanted).Select(link => $"{link.Path}/").ToArray();
        DataFiles.Move(
            tree,
            data,
            ListExchanged(tree)
                .Where(entry => !inPlace.Any(one => entry.Path.StartsWith(one, StringComparison.Ordinal)))
        );
        DataFiles.Move(tree, data, DataFiles.Control);
    }

    List<(string Path, long? Bytes)> ListExchanged(string root) =>
        DataFiles.List(root).FindAll(entry => entry.Path != DataFiles.Control && !Journal.Kept.ContainsKey(entry.Path));

    static void Patch(RejoinJournal journal, string from, string to)
    {
        var patches = journal.Kept.Where(file => file.Value is not null).ToArray();
        foreach (var (path, patch) in patches)
            patch!.Copy(Path.Combine(from, path), Path.Combine(to, path), journal.BlockBytes);
        foreach (var directory in patches.Select(file => Path.GetDirectoryName(file.Key)!).Distinct())
            DurableFile.SyncDirectory(Path.Combine(to, directory));
    }

    void Write(RejoinJournal journal)
    {
        PrivateDirectory.Create(Root);
        DurableFile.Write(JournalFile, JsonSerializer.SerializeToUtf8Bytes(journal, RejoinJson.Default.RejoinJournal));
        Journal = journal;
    }

    static void DeleteIfEmpty(string path)
    {
        if (
            new DirectoryInfo(path) is { Exists: true, LinkTarget: null } directory
            && !directory.EnumerateFileSystemInfos().Any()
            && RejoinDirectories.MountPointOf(path) != RejoinDirectories.ResolveLinks(path)
        )
            directory.Delete();
    }

    static bool HasControl(string root) => File.Exists(Path.Combine(root, DataFiles.Control));

    static string HashControl(string root) =>
        Convert.ToHexString(SHA256.HashData(File.ReadAllBytes(Path.Combine(root, DataFiles.Control))));
}

/// <summary>The last step of an exchange that has begun. Whether it has ended is shown by the control file.</summary>
internal enum RejoinPhase
{
    /// <summary>The server has all of its files.</summary>
    Preparing,

    /// <summary>The server's files are moved to the workspace.</summary>
    Saving,

    /// <summary>The primary's files and blocks are put in.</summary>
    Installing,

    /// <summary>The primary's files are deleted, and the saved blocks put back.</summary>
    Removing,

    /// <summary>The server's files are moved back.</summary>
    Restoring,
}

/// <summary>The plan and the progress of an exchange.</summary>
internal sealed record RejoinJournal
{
    public RejoinPhase Phase { get; init; }

    /// <summary>The primary and its timeline.</summary>
    public string Source { get; init; } = "";

    /// <summary>The primary's WAL position when the new files were complete.</summary>
    public ulong Position { get; init; }

    /// <summary>Whether the server has written WAL under the primary's file names.</summary>
    public bool IsTwin { get; init; }

    public int BlockBytes { get; init; }

    /// <summary>The files that stay in place, each with its changed parts; null for none.</summary>
    public Dictionary<string, FilePatch?> Kept { get; init; } = [];

    /// <summary>The start of the WAL that a rewound server keeps; null to keep all.</summary>
    public ulong? KeptWal { get; init; }

    /// <summary>The checksum of the control file with which the standby starts.</summary>
    public string Control { get; init; } = "";

    /// <summary>The former content of the files that make a standby.</summary>
    public Dictionary<string, byte[]> Configuration { get; init; } = [];
}

[JsonSerializable(typeof(RejoinJournal))]
[JsonSourceGenerationOptions(UseStringEnumConverter = true)]
internal sealed partial class RejoinJson : JsonSerializerContext;
