using CliWrap;
using CliWrap.Buffered;
using Npgsql;
using Primacy.Bench.Repairs;
using Primacy.Lab;
using Primacy.Lab.Servers;
using Primacy.Peers;

namespace Primacy.Bench.Merges;

/// <summary>
/// The way of a user from <c>primacy init</c> to the alert: node-1 crashes while node-2 lags, and is rewound through
/// the hook. The service runs with the configuration that <c>init</c> has written, until this is disposed.
/// </summary>
/// <param name="output">The directory for the logs.</param>
internal sealed class FailoverRoute(LabCluster lab, string output) : IDisposable
{
    const int Old = 1;
    const int New = 2;
    const string GapAction = "repair.sequences";

    readonly ServerAccount _account = ServerAccount.Choose();
    readonly string _address = $"127.0.0.1:{PeerEnvironment.Ports(1)[0]}";
    WatchedProcess? _service;

    /// <summary>The arguments by which a command names the cluster and reaches the service.</summary>
    public string[] Cluster => ["shop", "--url", $"http://{_address}", "--token-file", $"{Settings}/admin.token"];

    public string State => $"{lab.Directory}/state";

    string Log => $"{output}/service.log";

    string Settings => $"{lab.Directory}/settings";

    static string Executable => Path.GetFullPath(CampaignService.Executable);

    public async Task ProtectAsync()
    {
        // The lab's own role would keep its password.
        await lab.ExecuteAsync(Old, $"DROP OWNED BY {LabCluster.MonitorRole}; DROP ROLE {LabCluster.MonitorRole}");
        var members =
            $"host={string.Join(',', lab.Instances.Select(one => one.Host))} "
            + $"port={string.Join(',', lab.Instances.Select(one => one.RealPort))} user={LabCluster.SuperuserRole}";
        var init = await ExternalProgram
            .Command(
                Executable,
                ["init", members, "--name", "shop", "--repair", "protect", "--apply", "--yes", "--dir", Settings]
            )
            .WithEnvironmentVariables(variables => variables.Set("PGPASSWORD", lab.Password))
            .ExecuteBufferedAsync();
        await File.WriteAllTextAsync($"{output}/init.log", init.StandardOutput + init.StandardError);
        // An open point of the checklist, such as a slow answer, also gives the exit code 1.
        if (!init.StandardOutput.Contains("servers respond", StringComparison.Ordinal))
            throw new LabException($"'primacy init' has failed: {init.StandardError}");
        foreach (var server in lab.Instances)
            await InstallHookAsync(server);
        _service = new(
            "primacy",
            new(Executable, ["watch", "-c", $"{Settings}/primacy.yaml", "--listen", _address, "--state", State]),
            line => File.AppendAllLines(Log, [line])
        );
        await UntilServedAsync("the service knows the primary", $"clusters/shop/primary/{lab.Instances[0].Name}", "");
    }

    public async Task StopReplicationAsync()
    {
        await MergeRound.CatchUpAsync(lab);
        await lab.DetachAsync(New, CancellationToken.None);
    }

    /// <summary>
    /// Crashes node-1 and promotes node-2. The service is suspended until <see cref="LeaveGapAsync"/>, so that the
    /// speed of the machine does not decide how many actions draw the keys of lost rows.
    /// </summary>
    public async Task FailOverAsync()
    {
        await lab.KillAsync(Old);
        await SignalAsync("-STOP");
        await lab.PromoteAsync(New);
    }

    /// <summary>Resumes the service, and waits until it has moved the sequences.</summary>
    public async Task LeaveGapAsync()
    {
        await SignalAsync("-CONT");
        await using var session = await ShopSessions.OpenAsync(lab.Instances[New - 1]);
        await using var hasSequences = new NpgsqlCommand("SELECT EXISTS (TABLE pg_sequence)", session);
        if (await hasSequences.ExecuteScalarAsync() is false)
            return;
        await MergeRound.UntilAsync(
            $"the service logs the start and the result of its gap; see {Log}",
            () =>
                new(
                    File.ReadLines(Log)
                        .SkipWhile(line => !line.Contains("Moving its sequences ahead", StringComparison.Ordinal))
                        .Count(line => line.Contains(GapAction, StringComparison.Ordinal)) >= 2
                )
        );
    }

    /// <summary>Rewinds node-1 as an HA manager does, and waits for the alert.</summary>
    public async Task RewindAsync()
    {
        var (old, primary) = (lab.Instances[Old - 1], LabPsql.ConnectionOf(lab.Instances[New - 1], "postgres"));
        // Before the first checkpoint since the promotion, pg_rewind would find nothing to do.
        await lab.ExecuteAsync(New, "CHECKPOINT");
        var rewind = await _account
            .Command(
                $"{old.DataDirectory}.rescue/hooks/bin/pg_rewind",
                ["-D", old.DataDirectory, "--source-server", primary, "--no-sync"],
                lab.Directory
            )
            .ExecuteBufferedAsync();
        await File.WriteAllTextAsync($"{output}/rewind.log", rewind.StandardOutput + rewind.StandardError);
        if (!rewind.IsSuccess)
            throw new LabException($"The rewind has failed: {rewind.StandardError}");
        ServerConfiguration.Write(old, _account);
        await lab.FollowAsync(Old, New);
        await lab.StartAsync(Old);
        await UntilServedAsync("the service reports the loss", "api/v1/losses", old.Name);
    }

    public void Dispose() => _service?.Dispose();

    /// <summary>Lays out the files of <c>primacy hooks install</c>, which itself needs an HA manager.</summary>
    async Task InstallHookAsync(LabInstance server)
    {
        const string Script = """
            mkdir -p "$1/bin" && cd "$1" && touch rewind && ln -s "$2" bin/primacy &&
            cat >bin/pg_rewind && chmod +x bin/pg_rewind
            """;
        _account.CreateDirectory($"{server.DataDirectory}.rescue");
        await _account
            .Command("sh", ["-c", Script, "sh", $"{server.DataDirectory}.rescue/hooks", Executable], lab.Directory)
            .WithStandardInputPipe(PipeSource.FromFile("deploy/rescue/pg_rewind"))
            .WithValidation(CommandResultValidation.ZeroExitCode)
            .ExecuteBufferedAsync();
    }

    async Task SignalAsync(string signal) =>
        await new Command("kill").WithArguments([signal, $"{_service!.Process.Id}"]).ExecuteAsync();

    async Task UntilServedAsync(string expected, string path, string text)
    {
        using var http = new HttpClient { BaseAddress = new($"http://{_address}/") };
        var token = await File.ReadAllTextAsync($"{Settings}/admin.token");
        http.DefaultRequestHeaders.Authorization = new("Bearer", token.Trim());
        await MergeRound.UntilAsync($"{expected}; see {Log}", IsServedAsync);

        async ValueTask<bool> IsServedAsync()
        {
            try
            {
                return (await http.GetStringAsync(path)).Contains(text, StringComparison.Ordinal);
            }
            catch (HttpRequestException)
            {
                return false;
            }
        }
    }
}
