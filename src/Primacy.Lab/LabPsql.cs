using CliWrap;
using CliWrap.Buffered;

namespace Primacy.Lab;

internal static class LabPsql
{
    /// <summary>Returns the psql of the lab's PostgreSQL, or else one on the path; null if there is none.</summary>
    public static string? Find(LabCluster lab) =>
        (Environment.GetEnvironmentVariable("PATH") ?? "")
            .Split(Path.PathSeparator)
            .Prepend(lab.PostgresDirectory)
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
        return new Command("env")
            .WithArguments(["-i", Find(lab) ?? "psql", "--no-psqlrc", .. options, "--file", script, connection])
            .WithWorkingDirectory(Path.GetDirectoryName(script)!)
            .WithValidation(CommandResultValidation.None)
            .ExecuteBufferedAsync(cancellation);
    }
}
