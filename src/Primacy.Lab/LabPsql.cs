using CliWrap.Buffered;
using Primacy.Lab.Servers;

namespace Primacy.Lab;

internal static class LabPsql
{
    /// <summary>Returns the psql of the lab's PostgreSQL, or else one on the path; null if there is none.</summary>
    public static string? Find(LabCluster lab) =>
        ExternalProgram
            .SearchPath.Prepend(lab.PostgresDirectory)
            .Select(directory => Path.Combine(directory, "psql"))
            .FirstOrDefault(File.Exists);

    public static string ConnectionOf(LabInstance server, string database) =>
        $"host={server.SocketDirectory} port={server.RealPort} user={LabCluster.SuperuserRole} dbname={database}";

    /// <summary>Runs a script as the superuser, in its directory and without the user's settings for libpq.</summary>
    public static Task<BufferedCommandResult> RunAsync(
        LabCluster lab,
        int number,
        string database,
        string script,
        string[] options,
        CancellationToken cancellation
    )
    {
        var connection = ConnectionOf(lab.Instances[number - 1], database);
        return ExternalProgram
            .Command("env", ["-i", Find(lab) ?? "psql", "--no-psqlrc", .. options, "--file", script, connection])
            .WithWorkingDirectory(Path.GetDirectoryName(script)!)
            .ExecuteBufferedAsync(cancellation);
    }
}
