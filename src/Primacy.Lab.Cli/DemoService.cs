using System.Net;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using CliWrap.Buffered;
using Primacy.Cli;
using Primacy.Files;
using Primacy.Lab.Servers;
using Primacy.Web.Api;

namespace Primacy.Lab.Cli;

/// <summary>Runs <c>primacy watch</c> with <c>repair: protect</c> for a lab, and reads its API.</summary>
internal sealed class DemoService : IAsyncDisposable
{
    const int LogLinesShown = 10;

    readonly string _cluster;
    readonly CleanupProcess _cleanup;
    readonly LabProcess _process;
    readonly HttpClient _http = new(new SocketsHttpHandler { UseProxy = false });

    public DemoService(LabCluster lab, string[] rejoinCommand)
    {
        _cluster = lab.Name;
        // The default port may be in use by a production service.
        Address = new Uri($"http://{LabInstance.Loopback}:{PortPicker.Pick(1, [])[0]}/");
        StateDirectory = Path.Combine(lab.Directory, "watcher");
        PrivateDirectory.Create(StateDirectory);
        File.WriteAllText(TokenFile, Token);
        File.SetUnixFileMode(TokenFile, UnixFileMode.UserRead);
        var file = Path.Combine(StateDirectory, "primacy.yaml");
        File.WriteAllText(file, Configuration(lab, rejoinCommand));
        _cleanup = CleanupProcess.Start(StateDirectory);
        _process = LabProcess.Start(
            "env",
            [.. CleanEnvironment, .. Executable, "watch", "--config", file],
            StateDirectory,
            Path.Combine(StateDirectory, "primacy.log")
        );
    }

    /// <summary>The command that runs <c>primacy</c>.</summary>
    public static string[] Executable => LabProgram.CommandOf("primacy");

    public Uri Address { get; }

    public string StateDirectory { get; }

    /// <summary>The token with which the user can approve repairs of this lab.</summary>
    public string Token { get; } = RandomNumberGenerator.GetHexString(32, lowercase: true);

    string TokenFile => Path.Combine(StateDirectory, "token");

    /// <summary>The arguments of env. The user's variables and files for libpq are meant for other servers.</summary>
    string[] CleanEnvironment => ["-i", $"PATH={Environment.GetEnvironmentVariable("PATH")}", $"HOME={StateDirectory}"];

    /// <summary>Runs a command of <c>primacy</c> without a terminal.</summary>
    public async Task<BufferedCommandResult> RunCommandAsync(
        LabCluster lab,
        string[] command,
        CancellationToken cancellation
    )
    {
        var words = PrepareCommand(lab, command);
        return await ExternalProgram
            .Command(words[0], words[1..])
            .WithWorkingDirectory(lab.Directory)
            .ExecuteBufferedAsync(cancellation);
    }

    /// <summary>Returns the words that run <c>primacy</c> as an operator who knows the superuser's password.</summary>
    public string[] PrepareCommand(LabCluster lab, string[] command)
    {
        DurableFile.Write(Path.Combine(StateDirectory, ".pgpass"), Encoding.UTF8.GetBytes($"*:*:*:*:{lab.Password}"));
        string[] access =
        [
            $"PRIMACY_URL={Address}",
            $"PRIMACY_TOKEN_FILE={TokenFile}",
            $"PGUSER={LabCluster.SuperuserRole}",
        ];
        return ["env", .. CleanEnvironment, .. access, .. Executable, .. command];
    }

    public Task<ClusterReport?> GetClusterAsync(CancellationToken cancellation) =>
        GetAsync($"clusters/{_cluster}", DemoJson.Default.ClusterReport, cancellation);

    public Task<LossReport[]?> GetLossesAsync(CancellationToken cancellation) =>
        GetAsync("losses", DemoJson.Default.LossReportArray, cancellation);

    public Task<PlanReport?> GetPlanAsync(CancellationToken cancellation) =>
        GetAsync($"clusters/{_cluster}/plan", DemoJson.Default.PlanReport, cancellation);

    public Task<RunReport?> GetRunAsync(CancellationToken cancellation) =>
        GetAsync($"clusters/{_cluster}/repair", DemoJson.Default.RunReport, cancellation);

    public async ValueTask DisposeAsync()
    {
        _http.Dispose();
        _process.Send(UnixSignal.SmartShutdown);
        await _process.Exited;
        await _cleanup.DisposeAsync();
    }

    /// <summary>Returns null while the service is starting, or does not have the resource yet.</summary>
    async Task<T?> GetAsync<T>(string path, JsonTypeInfo<T> type, CancellationToken cancellation)
        where T : class
    {
        if (_process.HasExited)
            throw new LabException($"The service has ended:\n{LogTail.Read(_process.Log, LogLinesShown)}");
        try
        {
            using var response = await _http.GetAsync(new Uri(Address, $"api/v1/{path}"), cancellation);
            return response.StatusCode == HttpStatusCode.OK
                ? JsonSerializer.Deserialize(await response.Content.ReadAsByteArrayAsync(cancellation), type)
                : null;
        }
        catch (HttpRequestException)
        {
            return null;
        }
    }

    string Configuration(LabCluster lab, string[] rejoinCommand)
    {
        var instances = lab.Instances.Select(one => $"{{ name: {one.Name}, host: {one.Host}, port: {one.Port} }}");
        var rejoin =
            rejoinCommand.Length == 0 ? "" : $"rejoinCommand: [{string.Join(", ", rejoinCommand.Select(Quoted))}]";
        return $"""
            listen: {Address.Authority}
            state: {Quoted(StateDirectory)}
            web:
              tokens:
                - name: you
                  file: {Quoted(TokenFile)}
            clusters:
              - name: {lab.Name}
                instances: [{string.Join(", ", instances)}]
                user: {LabCluster.MonitorRole}
                passFile: {Quoted(lab.PasswordFile)}
                managers: none
                repair:
                  mode: protect
                  user: {LabCluster.RepairRole}
                  passwordFile: {Quoted(LabInit.PasswordFileOf(lab))}
                  sequenceGap: auto
                  vetoTime: 0s
                  maxLostTransactions: 10000
                  {rejoin}
            """;

        static string Quoted(string text) => $"'{text.Replace("'", "''", StringComparison.Ordinal)}'";
    }
}

/// <summary>The responses that the demonstration reads. The API's own context would link in all others.</summary>
[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase)]
[JsonSerializable(typeof(ClusterReport))]
[JsonSerializable(typeof(LossReport[]))]
[JsonSerializable(typeof(PlanReport))]
[JsonSerializable(typeof(RunReport))]
internal sealed partial class DemoJson : JsonSerializerContext;
