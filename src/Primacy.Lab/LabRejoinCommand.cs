using Primacy.Lab.Servers;

namespace Primacy.Lab;

/// <summary>The <c>rejoinCommand</c> of a lab: <c>primacy rejoin</c> under the account that owns the servers.</summary>
internal static class LabRejoinCommand
{
    /// <summary>Returns the command; <paramref name="program"/> is the one that runs Primacy.</summary>
    public static string[] Create(LabCluster lab, IReadOnlyList<string> program)
    {
        var account = ServerAccount.Choose();
        var passwords = Path.Combine(lab.Directory, "rejoin.pgpass");
        account.WriteFile(passwords, File.ReadAllText(lab.PasswordFile));
        return
        [
            .. account.Switched(),
            "env",
            $"HOME={lab.Directory}",
            .. program,
            "rejoin",
            "--no-copy",
            "-D",
            Path.Combine(lab.Directory, "{instance}"),
            "--primary",
            $"host={{primaryHost}} port={{primaryPort}} user={LabCluster.SuperuserRole} passfile={passwords} sslmode=disable",
        ];
    }

    /// <summary>Returns why the command would not work in this lab; null if it would.</summary>
    public static async Task<string?> FindObstacleAsync(
        LabCluster lab,
        string[] program,
        CancellationToken cancellation
    )
    {
        if (!File.Exists(Path.Combine(lab.PostgresDirectory, "pg_rewind")))
            return $"PostgreSQL {lab.PostgresVersion} was downloaded without pg_rewind";
        return await FindDenialAsync(lab, program, cancellation);
    }

    /// <summary>Returns why the owner of the servers cannot run Primacy; null if it can.</summary>
    public static async Task<string?> FindDenialAsync(LabCluster lab, string[] program, CancellationToken cancellation)
    {
        var account = ServerAccount.Choose();
        // As in the command, env starts it: setpriv itself still has the capabilities of root.
        var result = await account.Command("env", [.. program, "version"], lab.Directory).ExecuteAsync(cancellation);
        return result.ExitCode == 0 ? null : $"The user {account.Name} may not run {program[^1]}";
    }
}
