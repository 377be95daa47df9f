using CliWrap.Buffered;
using Primacy.Lab.Servers;

namespace Primacy.Lab;

/// <summary>Runs <c>primacy init</c> on a lab, so that its roles have the rights that a user's have.</summary>
internal static class LabInit
{
    /// <summary>Returns the value of <c>passwordFile</c> for both roles.</summary>
    public static string PasswordFileOf(LabCluster lab) => Path.Combine(lab.Directory, "init", "password");

    /// <summary>Grants the rights for <c>protect</c>. Create the application's databases first.</summary>
    /// <param name="program">The command that runs Primacy.</param>
    /// <param name="repairRole">The role for repairs, which may be the one for monitoring.</param>
    public static async Task RunInitAsync(
        this LabCluster lab,
        IReadOnlyList<string> program,
        string repairRole,
        CancellationToken cancellation
    )
    {
        var directory = Path.Combine(lab.Directory, "init");
        Directory.CreateDirectory(directory, UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute);
        await File.WriteAllTextAsync(PasswordFileOf(lab), lab.Password, cancellation);
        File.SetUnixFileMode(PasswordFileOf(lab), UnixFileMode.UserRead | UnixFileMode.UserWrite);
        await File.WriteAllTextAsync(
            Path.Combine(directory, "primacy.yaml"),
            $$"""
            clusters:
              - name: lab
                connection: {{lab.Conninfo()}}
                passwordFile: password
                managers: none
                repair: { mode: protect, user: {{repairRole}}, passwordFile: password }
            """,
            cancellation
        );
        // The user's variables and files for libpq are meant for other servers.
        string[] environment =
        [
            $"PATH={Environment.GetEnvironmentVariable("PATH")}",
            $"HOME={directory}",
            $"PGPASSFILE={lab.PasswordFile}",
        ];
        string[] arguments = ["init", lab.Conninfo(LabCluster.SuperuserRole), "--apply", "--yes", "--dir", directory];
        var result = await ExternalProgram
            .Command("env", ["-i", .. environment, .. program, .. arguments])
            .ExecuteBufferedAsync(cancellation);
        // The checklist follows the grants. Its open points, such as a slow answer, also give the exit code 1.
        if (!result.IsSuccess && !result.StandardOutput.Contains("servers respond", StringComparison.Ordinal))
            throw new LabException($"'primacy init' failed: {result.StandardError.Trim()}");
    }
}
