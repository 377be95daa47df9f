using System.Diagnostics;
using System.Globalization;
using CliWrap;
using CliWrap.Buffered;
using Primacy.Lab;
using Primacy.Peers.Merges;

namespace Primacy.Bench.Merges;

/// <summary>
/// Runs <c>bench/applications/NAME/driver TAG...</c>. It does one action for each tag, such as L17, and writes the tag
/// into what it creates; before B1 it sets the application up. Then it prints the application's objects as
/// <see cref="MergeVerdict"/> reads them. A driver leaves its choices to <see cref="UserChoices"/>: it prints
/// "? begin TAG", "? draw COUNT" or "? pick NAME..." with tabs between the words, and reads a number.
/// </summary>
internal sealed class ApplicationDriver(Application application, LabCluster lab, string seed)
{
    public UserChoices Choices { get; } = new(seed);

    public static string[] Tags(char side, int first, int count) =>
        [.. Enumerable.Range(first, count).Select(number => $"{side}{number}")];

    /// <summary>Returns the directory of the application's own files, which both sides share.</summary>
    public static string FilesIn(LabCluster lab) => Path.Combine(lab.Directory, "application");

    /// <param name="beforeAction">Runs while the driver waits to begin an action.</param>
    public async Task RunAsync(int server, string[] tags, string listing, Func<string, Task>? beforeAction = null)
    {
        using var driver = Start(lab.Instances[server - 1], tags);
        var errors = driver.StandardError.ReadToEndAsync();
        List<string> facts = [];
        try
        {
            while (await driver.StandardOutput.ReadLineAsync() is { } line)
            {
                if (line.Split('\t') is ["?", .. var request])
                    await driver.StandardInput.WriteLineAsync($"{await AnswerAsync(request, beforeAction)}");
                else
                    facts.Add(line);
            }
            await driver.WaitForExitAsync();
        }
        finally
        {
            driver.Kill(entireProcessTree: true);
        }
        await File.WriteAllLinesAsync(listing, facts);
        if (driver.ExitCode != 0)
            throw new LabException($"The driver has failed: {await errors}");
    }

    async Task<int> AnswerAsync(string[] request, Func<string, Task>? beforeAction)
    {
        switch (request)
        {
            case ["begin", var tag]:
                await (beforeAction?.Invoke(tag) ?? Task.CompletedTask);
                Choices.Begin(tag);
                return 0;
            case ["draw", var count]:
                return Choices.Draw(int.Parse(count, CultureInfo.InvariantCulture));
            case ["pick", .. var names]:
                return Choices.Pick(names);
            default:
                throw new LabException($"The driver's request '{string.Join(' ', request)}' is unknown.");
        }
    }

    Process Start(LabInstance server, string[] tags) =>
        Process.Start(
            new ProcessStartInfo(application.PathOf("driver"), tags)
            {
                WorkingDirectory = Directory.CreateDirectory(FilesIn(lab)).FullName,
                RedirectStandardInput = true,
                RedirectStandardOutput = true,
                RedirectStandardError = true,
                Environment =
                {
                    ["INSTALLATION"] = application.Installation,
                    ["PGHOST"] = server.SocketDirectory,
                    ["PGPORT"] = $"{server.RealPort}",
                    ["PGUSER"] = LabCluster.ShopRole,
                    ["PGDATABASE"] = LabCluster.ShopDatabase,
                },
            }
        )!;
}

/// <param name="Installation">The directory of its programs.</param>
internal sealed record Application(string Name, string Installation)
{
    const string Folder = "bench/applications";

    public static string[] Names =>
        [.. new DirectoryInfo(Folder).GetDirectories().Select(one => one.Name).Order(StringComparer.Ordinal)];

    public static async Task<Application> InstallAsync(string name)
    {
        var result = await new Command($"{Folder}/install").WithArguments([name]).ExecuteBufferedAsync();
        return new(name, result.StandardOutput.Trim());
    }

    public string PathOf(string file) => Path.GetFullPath($"{Folder}/{Name}/{file}");

    /// <summary>Reads a file beside the driver. An application that needs no such lines has none.</summary>
    public string[] ReadLines(string file) => File.Exists(PathOf(file)) ? File.ReadAllLines(PathOf(file)) : [];
}
