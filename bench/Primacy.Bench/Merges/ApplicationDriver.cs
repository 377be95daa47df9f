using CliWrap;
using CliWrap.Buffered;
using Primacy.Lab;

namespace Primacy.Bench.Merges;

/// <summary>
/// Runs <c>bench/applications/NAME/driver TAG...</c>. It does one random action for each tag, such as L17, and writes
/// the tag into what it creates; before B1 it sets the application up. Then it prints the application's objects as
/// <see cref="MergeVerdict"/> reads them.
/// </summary>
internal sealed class ApplicationDriver(string name, string installation, LabCluster lab, string seed)
{
    /// <summary>The application's own files, which both sides share.</summary>
    public string Files => Path.Combine(lab.Directory, "application");

    public static async Task<ApplicationDriver> InstallAsync(string name, LabCluster lab, string seed)
    {
        var result = await new Command("bench/applications/install").WithArguments([name]).ExecuteBufferedAsync();
        return new(name, result.StandardOutput.Trim(), lab, seed);
    }

    public static string[] Tags(char side, int first, int count) =>
        [.. Enumerable.Range(first, count).Select(number => $"{side}{number}")];

    /// <summary>Reads a file beside the driver. An application that needs no such lines has none.</summary>
    public string[] ReadLines(string file)
    {
        var path = $"bench/applications/{name}/{file}";
        return File.Exists(path) ? File.ReadAllLines(path) : [];
    }

    public async Task RunAsync(int server, string[] tags, string listing) =>
        await new Command(Path.GetFullPath($"bench/applications/{name}/driver"))
            .WithArguments(tags)
            .WithWorkingDirectory(Directory.CreateDirectory(Files).FullName)
            .WithEnvironmentVariables(variables =>
                variables
                    .Set("INSTALLATION", installation)
                    .Set("SEED", $"{seed}{tags.FirstOrDefault()}")
                    .Set("PGHOST", lab.Instances[server - 1].SocketDirectory)
                    .Set("PGPORT", $"{lab.Instances[server - 1].RealPort}")
                    .Set("PGUSER", LabCluster.ShopRole)
                    .Set("PGDATABASE", LabCluster.ShopDatabase)
            )
            .WithStandardOutputPipe(PipeTarget.ToFile(listing))
            .ExecuteBufferedAsync();
}
