using System.Runtime.InteropServices;
using Primacy.Monitoring;

namespace Primacy.Configuration;

/// <summary>
/// The process and the machine as the configuration uses them: environment variables, files, directories and the user.
/// Tests replace it.
/// </summary>
internal sealed record ProcessEnvironment
{
    /// <summary>Reads an environment variable; null or empty when it is not set.</summary>
    public required Func<string, string?> ReadVariable { get; init; }

    public required Func<string, bool> FileExists { get; init; }

    public required Func<string, bool> DirectoryExists { get; init; }

    /// <summary>The name of the user that runs the process.</summary>
    public required string UserName { get; init; }

    public required bool IsRoot { get; init; }

    public required string HomeDirectory { get; init; }

    public required string CurrentDirectory { get; init; }

    /// <summary>Returns whether .NET finds OpenSSL, without which it ends the process at the first use.</summary>
    public required Func<bool> HasOpenSsl { get; init; }

    /// <summary>The environment of this process.</summary>
    public static ProcessEnvironment Current { get; } =
        new()
        {
            ReadVariable = Environment.GetEnvironmentVariable,
            FileExists = File.Exists,
            DirectoryExists = Directory.Exists,
            UserName = ReadUserName(),
            IsRoot = Environment.IsPrivilegedProcess,
            // Unverified: a missing directory would be "", and paths in it relative to the working directory.
            HomeDirectory = Environment.GetFolderPath(
                Environment.SpecialFolder.UserProfile,
                Environment.SpecialFolderOption.DoNotVerify
            ),
            CurrentDirectory = Environment.CurrentDirectory,
            HasOpenSsl = OpenSsl.IsAvailable,
        };

    /// <summary>The directory in which libpq looks for certificates by default.</summary>
    public string PostgresDirectory => Path.Combine(HomeDirectory, ".postgresql");

    /// <summary>Returns an environment variable; null when it is not set or empty.</summary>
    public string? GetVariable(string variable) => ReadVariable(variable) is { Length: > 0 } value ? value : null;

    static string ReadUserName()
    {
        try
        {
            return Environment.UserName;
        }
        catch (IOException)
        {
            // A minimal container may have no /etc/passwd.
            return Environment.GetEnvironmentVariable("USER") ?? "";
        }
    }
}

/// <summary>
/// The system's OpenSSL, which .NET loads at the first use of TLS or of a hash, also for a password.
/// </summary>
internal static partial class OpenSsl
{
    public const string Missing =
        "not installed, and needed for passwords and TLS: install the package libssl3 or libssl1.1 (Debian, Ubuntu) or "
        + "openssl-libs (Red Hat, Fedora)";

    /// <summary>Asks .NET's own loader, which reports a missing library here and ends the process elsewhere.</summary>
    public static bool IsAvailable()
    {
        try
        {
            return !OperatingSystem.IsLinux() || IsFound() != 0;
        }
        catch (Exception exception) when (exception is DllNotFoundException or EntryPointNotFoundException)
        {
            // Another version of .NET may not have this function.
            return true;
        }
    }

    [LibraryImport("libSystem.Security.Cryptography.Native.OpenSsl", EntryPoint = "CryptoNative_OpenSslAvailable")]
    private static partial int IsFound();
}

/// <summary>The default directory of the journal.</summary>
internal static class DefaultStateDirectory
{
    /// <summary>The directory of the packaged service.</summary>
    public const string OfSystem = "/var/lib/primacy";

    /// <summary>
    /// Returns systemd's directory if it is set, the system's directory for root, and the user's own otherwise. See
    /// https://specifications.freedesktop.org/basedir-spec/latest/.
    /// </summary>
    public static string Of(ProcessEnvironment environment) =>
        environment switch
        {
            // systemd separates several directories by colons; the first is the service's own.
            _ when environment.GetVariable("STATE_DIRECTORY") is { } directories => directories.Split(':')[0],
            { IsRoot: true } => OfSystem,
            _ when environment.GetVariable("XDG_STATE_HOME") is { } home && Path.IsPathRooted(home) => Path.Combine(
                home,
                "primacy"
            ),
            _ => Path.Combine(environment.HomeDirectory, ".local", "state", "primacy"),
        };

    /// <summary>Returns the directories in which commands find a service. One that is set is the only one.</summary>
    public static string[] ListForCommands(ProcessEnvironment environment) =>
        environment.GetVariable("STATE_DIRECTORY") is null ? [Of(environment), OfSystem] : [Of(environment)];
}

/// <summary>Checks the permissions of files that contain secrets.</summary>
internal static class FilePermissions
{
    /// <summary>Warns if every local user can read the secret of a receiver in the configuration file.</summary>
    public static void WarnIfSecretIsExposed(string name, string path, WatchOptions file, Problems problems)
    {
        if (file.Webhooks.Any(webhook => webhook.HasPassword))
            WarnIfWorldReadable(name, path, "a password", problems, "passwordFile");
        if (file.Notifications.HasInlineSecret)
            WarnIfWorldReadable(name, path, "the secret of a receiver", problems, "urlFile or another ...File key");
    }

    /// <summary>Warns if every local user can read a file that contains a secret.</summary>
    /// <param name="name">The file, as messages name it.</param>
    /// <param name="path">The absolute path.</param>
    /// <param name="secret">The kind of the secret.</param>
    /// <param name="key">The key to use as an alternative to changing the permissions.</param>
    public static void WarnIfWorldReadable(
        string name,
        string path,
        string secret,
        Problems problems,
        string? key = null
    )
    {
        if (OperatingSystem.IsWindows() || !File.Exists(path))
            return;
        var instead = key is null ? "" : $", or use {key}";
        if (File.GetUnixFileMode(path).HasFlag(UnixFileMode.OtherRead))
            problems.Warn(
                new SourceLocation(name),
                $"the file contains {secret} and is readable by all users: run 'chmod 640 {name}'{instead}"
            );
    }

    public static string DescribeError(Exception exception) =>
        exception switch
        {
            FileNotFoundException or DirectoryNotFoundException => "no such file",
            UnauthorizedAccessException => "permission denied",
            _ => exception.Message,
        };

    /// <summary>Warns if every local user can read the password of a database or a manager.</summary>
    public static void WarnAboutPasswordFiles(
        IReadOnlyList<ClusterOptions> clusters,
        DiscoveredClusterDefaults? discovered,
        Problems problems
    )
    {
        var files = clusters
            .SelectMany(c =>
                c.Instances.Select(i => i.Connection)
                    .Concat(c.Managers.Connections)
                    .Concat(c.WriteAddresses.Select(a => a.Connection))
            )
            .Concat(discovered is null ? [] : [discovered.Connection])
            .Select(connection => connection.PasswordFile ?? connection.PassFile)
            .Concat(clusters.Select(cluster => cluster.RepairLogin?.PasswordFile))
            .Concat(clusters.Select(cluster => cluster.Managers.Pcp?.PasswordFile))
            .Concat(clusters.Select(cluster => cluster.Managers.Patroni?.PasswordFile))
            .Append(discovered?.Template.RepairLogin?.PasswordFile)
            .OfType<string>();
        foreach (var file in files.Distinct())
            WarnIfWorldReadable(file, file, "a password", problems);
    }
}
