using System.Diagnostics;
using CliWrap;
using CliWrap.Buffered;
using Primacy.Tests.Hosting;
using Primacy.Tests.Monitoring;
using Primacy.Tests.Tidy;
using Xunit;

namespace Primacy.Tests.Failovers;

/// <summary>
/// Real servers as the cluster "orders" with the members db1, db2 and so on, and programs that use them.
/// </summary>
sealed class WatchedLab(ProbeLab servers) : IAsyncDisposable
{
    readonly List<Process> _programs = [];

    public ProbeLab Servers => servers;

    public TemporaryDirectory Files { get; } = new();

    public string Configuration => Files["primacy.yaml"];

    public static async Task<WatchedLab> StartAsync(int instances, string settings = "", int? major = null)
    {
        var lab = new WatchedLab(await ProbeLab.StartAsync(major, instances));
        var members = lab.Servers.Lab.Instances.Select(one =>
            $"{{ name: db{one.Number}, host: 127.0.0.1, port: {one.RealPort} }}"
        );
        await File.WriteAllTextAsync(
            lab.Configuration,
            $"state: state\nclusters: [{{ name: orders, user: primacy, timeout: 20s, instances: [{string.Join(", ", members)}] }}]\n{settings}"
        );
        return lab;
    }

    public WatchProcess Watch(string address = "127.0.0.1") =>
        TestService.StartProgram(servers.Lab.Password, "--config", Configuration, "--listen", $"{address}:0");

    /// <summary>Copies a file of deploy/integrations with other addresses and paths, and returns the copy.</summary>
    public string Example(string name, params IEnumerable<(string Old, string New)> changes)
    {
        var text = File.ReadAllText(Path.Combine(Repository.Root, "deploy", "integrations", name));
        foreach (var change in changes)
        {
            Assert.Contains(change.Old, text, StringComparison.Ordinal);
            text = text.Replace(change.Old, change.New, StringComparison.Ordinal);
        }
        File.WriteAllText(Files[name], text);
        return Files[name];
    }

    public async Task<BufferedCommandResult> RunAsync(string program, params string[] arguments) =>
        await CliWrap
            .Cli.Wrap(program)
            .WithArguments(arguments)
            .WithEnvironmentVariables(variables => variables.Set("PGPASSWORD", servers.Lab.Password))
            .WithValidation(CommandResultValidation.None)
            .ExecuteBufferedAsync(TestContext.Current.CancellationToken);

    /// <summary>Starts a program that runs until the end of the test.</summary>
    public void Start(string program, params string[] arguments)
    {
        var output = TestContext.Current.TestOutputHelper!;
        var process = Process.Start(
            new ProcessStartInfo("sh", ["-c", "exec \"$0\" \"$@\" 2>&1", program, .. arguments])
            {
                RedirectStandardOutput = true,
                Environment = { ["PGPASSWORD"] = servers.Lab.Password },
            }
        )!;
        process.OutputDataReceived += (_, line) => output.WriteLine(line.Data ?? "");
        process.BeginOutputReadLine();
        _programs.Add(process);
    }

    public async ValueTask DisposeAsync()
    {
        foreach (var program in _programs)
        {
            program.Kill(entireProcessTree: true);
            await program.WaitForExitAsync();
            program.Dispose();
        }
        await servers.DisposeAsync();
        Files.Dispose();
    }
}
