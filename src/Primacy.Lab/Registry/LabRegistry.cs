using CliWrap;
using CliWrap.Buffered;
using Primacy.Lab.Networking;
using Primacy.Lab.Servers;

namespace Primacy.Lab.Registry;

/// <summary>All labs of a user on this machine.</summary>
internal sealed class LabRegistry(string root, TimeProvider time)
{
    const UnixFileMode OwnerOnly = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute;

    /// <summary>Linux limits socket paths to 107 bytes, and the longest one here is .s.PGSQL.12345.lock.</summary>
    const int PathLengthMax = 85;

    /// <summary>
    /// The default is not below $TMPDIR, which may have a long path or be inaccessible for the servers' account.
    /// </summary>
    public static async Task<LabRegistry> OpenAsync(string? path, TimeProvider time)
    {
        var user = LibC.EffectiveUserId();
        path = Path.GetFullPath(path ?? $"/tmp/primacy-lab-{user}");
        // The servers' account needs access to subdirectories. Other users do not need to list them.
        Directory.CreateDirectory(path, OwnerOnly | UnixFileMode.GroupExecute | UnixFileMode.OtherExecute);
        var owner = await Cli.Wrap("stat").WithArguments(["-c", "%u %F", path]).ExecuteBufferedAsync();
        if (owner.StandardOutput.Trim() != $"{user} directory")
            throw new LabException($"'{path}' belongs to another user and cannot be used for labs. Remove it.");
        return new LabRegistry(path, time);
    }

    public Task<IDisposable> LockAsync(CancellationToken cancellationToken) =>
        FileLock.TakeAsync(Path.Combine(root, ".lock"), time, cancellationToken);

    /// <summary>Returns all labs, sorted by name.</summary>
    public IReadOnlyList<(LabDirectory Directory, LabManifest Manifest)> List() =>
        [
            .. Directories()
                .Select(directory => (Directory: directory, Manifest: directory.ReadManifest()))
                .Where(lab => lab.Manifest is not null)
                .Select(lab => (lab.Directory, lab.Manifest!))
                .OrderBy(lab => lab.Item2.Name, StringComparer.Ordinal),
        ];

    /// <summary>Returns the ports of all labs, including those of stopped servers.</summary>
    public IReadOnlyCollection<int> Ports() =>
        [
            .. List()
                .SelectMany(lab => lab.Manifest.Instances)
                .SelectMany(instance => (int[])[instance.Port, instance.RealPort, instance.UpstreamPort]),
        ];

    public (LabDirectory Directory, LabManifest Manifest) Find(string name)
    {
        var labs = List();
        foreach (var lab in labs.Where(lab => lab.Manifest.Name == name))
            return lab;
        throw new LabException(
            labs is []
                ? $"There is no lab '{name}'. Start one with: primacy lab up"
                : $"There is no lab '{name}'. Running labs: {string.Join(", ", labs.Select(lab => lab.Manifest.Name))}"
        );
    }

    /// <summary>
    /// Creates the directory of a lab. Its random suffix distinguishes it from earlier labs with the same name.
    /// </summary>
    public LabDirectory Create(string name, ServerAccount account)
    {
        if (List().Any(lab => lab.Manifest.Name == name))
            throw new LabException(
                $"The lab '{name}' is already running. Inspect it with 'primacy lab status', remove it with "
                    + "'primacy lab down', or start another with --name."
            );
        var path = Path.Combine(root, $"{name}-{Random.Shared.GetHexString(6, lowercase: true)}");
        if (path.Length > PathLengthMax)
            throw new LabException(
                $"The path '{path}' must have at most {PathLengthMax} characters, as it contains sockets."
            );
        account.CreateDirectory(path);
        return new LabDirectory(path);
    }

    /// <summary>Removes labs whose owner was killed. The registry must be locked.</summary>
    public async Task SweepAsync(IProgress<string>? progress, CancellationToken cancellationToken)
    {
        foreach (var directory in Directories())
        {
            var manifest = directory.ReadManifest();
            if (manifest is { IsKept: true } or { Owner.IsAlive: true })
                continue;
            progress?.Report($"Removing the lab '{manifest?.Name ?? directory.Path}', whose owner was killed");
            await LabRemoval.RemoveAsync(directory, time, cancellationToken);
        }
    }

    IEnumerable<LabDirectory> Directories() =>
        Directory.EnumerateDirectories(root).Select(path => new LabDirectory(path));
}

/// <summary>A lock between processes, which the kernel releases when its owner ends.</summary>
internal static class FileLock
{
    static readonly TimeSpan Timeout = TimeSpan.FromSeconds(60);

    public static async Task<IDisposable> TakeAsync(string path, TimeProvider time, CancellationToken cancellationToken)
    {
        FileStream? held = null;
        await Polling.UntilAsync(() => (held = TryTake(path)) is not null, Timeout, time, cancellationToken);
        return held
            ?? throw new LabException($"Another command has locked '{path}' for more than {Timeout.TotalSeconds:0} s.");
    }

    static FileStream? TryTake(string path)
    {
        try
        {
            return new FileStream(path, FileMode.OpenOrCreate, FileAccess.ReadWrite, FileShare.None);
        }
        catch (IOException) when (Directory.Exists(Path.GetDirectoryName(path)))
        {
            return null;
        }
    }
}

/// <summary>Stops all processes of a lab in any state, and removes its directory.</summary>
internal static class LabRemoval
{
    static readonly TimeSpan Timeout = TimeSpan.FromSeconds(30);

    public static async Task RemoveAsync(LabDirectory directory, TimeProvider time, CancellationToken cancellationToken)
    {
        if (!Directory.Exists(directory.Path))
            return;
        await ProxyControl.AskAsync(directory, ProxyControl.Stop, cancellationToken);
        IOException? inUse = null;
        var isGone = await Polling.UntilAsync(TryAsync, Timeout, time, cancellationToken);
        if (!isGone)
            throw new LabException($"Cannot remove '{directory.Path}': {inUse?.Message}", inUse);

        // A process that was killed during a start may have left a child that still writes to the directory.
        async ValueTask<bool> TryAsync()
        {
            try
            {
                await EndAsync(directory, time, cancellationToken);
                return true;
            }
            catch (IOException fault)
            {
                inUse = fault;
                return !Directory.Exists(directory.Path);
            }
        }
    }

    static async Task EndAsync(LabDirectory directory, TimeProvider time, CancellationToken cancellationToken)
    {
        // First initdb or pg_ctl of an interrupted start, then the servers.
        await new ServerProcesses(directory.Path, time).KillAsync(cancellationToken);
        // The manifest may be missing, so the directories are used.
        var servers = Directory
            .EnumerateDirectories(directory.Path, LabInstance.NamePattern)
            .Select(path => new ServerProcesses(path, time));
        await Task.WhenAll(servers.Select(server => server.DiscardAsync(cancellationToken)));
        await NamespaceNetwork.RemoveAsync(directory, cancellationToken);
        Directory.Delete(directory.Path, recursive: true);
    }
}
