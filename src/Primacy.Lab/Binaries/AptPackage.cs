using CliWrap.Buffered;
using Primacy.Lab.Servers;

namespace Primacy.Lab.Binaries;

/// <summary>
/// Installs Debian's PostgreSQL package as root, without creating the default database cluster or starting its service.
/// </summary>
internal static class AptPackage
{
    const string PolicyFile = "/usr/sbin/policy-rc.d";
    const string ClusterSettings = "/etc/postgresql-common/createcluster.d/primacy-lab.conf";

    /// <summary>
    /// Exit code 101 prevents packages from starting services. See
    /// https://people.debian.org/~hmh/invokerc.d-policyrc.d-specification.txt.
    /// </summary>
    const string Policy = "#!/bin/sh\nexit 101\n";

    /// <summary>Returns true when the package is installed; otherwise adds the reason to the list.</summary>
    /// <param name="package">The package, such as <c>postgresql-15</c>.</param>
    public static async Task<bool> InstallAsync(
        string package,
        List<string> failures,
        IProgress<string>? progress,
        CancellationToken cancellationToken
    )
    {
        if (!File.Exists("/usr/bin/apt-get"))
        {
            failures.Add("apt: apt-get is not available");
            return false;
        }
        if (LibC.EffectiveUserId() != 0)
        {
            failures.Add("apt: installing packages requires root");
            return false;
        }
        progress?.Report($"Installing {package} with apt-get");
        using var policy = TemporaryFile.Create(PolicyFile, Policy, isProgram: true);
        using var settings = TemporaryFile.Create(ClusterSettings, "create_main_cluster = false\n", isProgram: false);
        await AptAsync(["update", "-q"], cancellationToken);
        string[] install = ["install", "-q", "-y", "--no-install-recommends", package];
        if (await AptAsync(install, cancellationToken) is not { } error)
            return true;
        failures.Add($"apt: {error}");
        return false;
    }

    /// <summary>Returns the last line of the error; null on success.</summary>
    static async Task<string?> AptAsync(IReadOnlyList<string> arguments, CancellationToken cancellationToken)
    {
        var result = await ExternalProgram
            .Command("apt-get", arguments)
            .WithEnvironmentVariables(new Dictionary<string, string?> { ["DEBIAN_FRONTEND"] = "noninteractive" })
            .ExecuteBufferedAsync(cancellationToken);
        return result.ExitCode == 0
            ? null
            : result.StandardError.Split('\n', StringSplitOptions.RemoveEmptyEntries).LastOrDefault("no error message");
    }
}

/// <summary>A file that is deleted when disposed, unless it existed before.</summary>
internal sealed class TemporaryFile(string? created) : IDisposable
{
    public static TemporaryFile Create(string path, string content, bool isProgram)
    {
        if (File.Exists(path))
            return new TemporaryFile(created: null);
        Directory.CreateDirectory(Path.GetDirectoryName(path)!);
        File.WriteAllText(path, content);
        if (isProgram)
            File.SetUnixFileMode(path, File.GetUnixFileMode(path) | UnixFileMode.UserExecute);
        return new TemporaryFile(path);
    }

    public void Dispose()
    {
        if (created is not null)
            File.Delete(created);
    }
}
