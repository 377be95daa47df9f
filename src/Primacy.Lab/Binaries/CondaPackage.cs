using System.ComponentModel;
using System.Runtime.InteropServices;
using CliWrap.Buffered;
using Primacy.Lab.Servers;

namespace Primacy.Lab.Binaries;

/// <summary>
/// Installs PostgreSQL from conda-forge, a community distribution that builds it from the released source. It requires
/// no root, but one of conda's package managers.
/// </summary>
internal static class CondaPackage
{
    static readonly string[] Managers = ["micromamba", "mamba", "conda"];

    /// <summary>
    /// Pinned versions for x86-64, with the SHA-256 of their packages as in <c>micromamba search --json</c>. The
    /// package manager verifies them, and other packages by the index of conda-forge.
    /// </summary>
    static readonly Dictionary<int, (string Version, string Sha256)> Packages = new()
    {
        [13] = ("13.23", "50c926aee5f3a2d2c9f80f5c0abbb4332435262a02c95f9f0f1aad213b71e496"),
        [14] = ("14.23", "98edba434339af5233c42fef55d7c0ce99cedf858b863de4ac4bfce9a6a50afc"),
        [15] = ("15.18", "d537daabfb12cb967d9b7bea3d190380c813d6cc986f21092555368760e2274c"),
        [16] = ("16.14", "0af567e0d84e983b768263e822f5219f2bfdb0417019a86e2218bfc0b36d6776"),
        [17] = ("17.10", "b08588046619149cd029eadb9068bfc3730c7dc146ac36a14afcf02e65a10800"),
        [18] = ("18.6", "e764d45ed304b00810b66aed3dda1cabfe81e724455ad91217fcb83fc3f9f5c5"),
    };

    const int ReasonLengthMax = 300;

    static readonly TimeSpan Timeout = TimeSpan.FromMinutes(5);

    /// <summary>Returns the bin directory; null on failure, with the reason added to the list.</summary>
    public static async Task<string?> GetAsync(
        int major,
        List<string> failures,
        IProgress<string>? progress,
        CancellationToken cancellationToken
    )
    {
        if (RuntimeInformation.OSArchitecture is not Architecture.X64 || !Packages.TryGetValue(major, out var package))
        {
            failures.Add($"conda-forge: no PostgreSQL {major} is known for {RuntimeInformation.RuntimeIdentifier}");
            return null;
        }
        if (Managers.FirstOrDefault(ExternalProgram.IsInPath) is not { } manager)
        {
            failures.Add($"conda-forge: none of {string.Join(", ", Managers)} is in PATH");
            return null;
        }
        progress?.Report($"Installing PostgreSQL {package.Version} from conda-forge");
        string? work = null;
        try
        {
            work = BinaryCache.CreateWorkDirectory();
            var tree = Path.Combine(work, "conda");
            await InstallAsync(manager, package, tree, cancellationToken);
            BinaryCache.MakeTreeReadableForAll(tree);
            // The programs contain this path, for example in that of the time zones, so it cannot be moved.
            if (BinaryCache.Link(tree, package.Version))
                work = null;
            return Path.Combine(BinaryCache.DirectoryFor(package.Version), "bin");
        }
        catch (Exception failure)
            when (failure is LabException or IOException or UnauthorizedAccessException or Win32Exception)
        {
            failures.Add($"conda-forge: {failure.Message}");
            return null;
        }
        finally
        {
            if (work is not null)
                Directory.Delete(work, recursive: true);
        }
    }

    static async Task InstallAsync(
        string manager,
        (string Version, string Sha256) package,
        string directory,
        CancellationToken cancellationToken
    )
    {
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        timeout.CancelAfter(Timeout);
        var specification = $"postgresql[version={package.Version},sha256={package.Sha256}]";
        string[] source = ["--override-channels", "--channel", "conda-forge", specification];
        var command = ExternalProgram.Command(manager, ["create", "--yes", "--prefix", directory, .. source]);
        try
        {
            var result = await command.ExecuteBufferedAsync(timeout.Token);
            if (result.ExitCode != 0)
                throw new LabException(
                    $"'{manager} create {specification}' failed with exit code {result.ExitCode}: "
                        + Reason(result.StandardError)
                );
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            throw new LabException($"'{manager} create' took longer than {Timeout.TotalMinutes:0} minutes");
        }
    }

    static string Reason(string error)
    {
        var line = string.Join(' ', error.Split((char[]?)null, StringSplitOptions.RemoveEmptyEntries));
        return line.Length <= ReasonLengthMax ? line : $"{line[..ReasonLengthMax]}…";
    }
}
