using System.Diagnostics;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Npgsql;
using Primacy.Bench.Rescues;
using Primacy.Bench.ScrapeCost;
using Primacy.Bench.SplitBrain;
using Primacy.Lab;
using Primacy.Lab.Servers;
using Primacy.Peers;

namespace Primacy.Bench.Repairs;

/// <summary>Measures for how long a client commits on a distant primary that returns after a failover.</summary>
/// <param name="isSecured">True for SCRAM with TLS, false for trust without it.</param>
internal sealed class ReturnedPrimaryBench(LabCluster lab, bool isSecured, TimeSpan distance)
{
    const string Insert = "INSERT INTO sold DEFAULT VALUES";

    static readonly TimeSpan Deadline = TimeSpan.FromMinutes(1);
    static readonly TimeSpan Absence = TimeSpan.FromSeconds(5);
    static readonly TimeSpan ClientPause = TimeSpan.FromMilliseconds(10);

    readonly int _servicePort = FreePort.Take();

    public static async Task<int> RunAsync(string[] arguments)
    {
        var (rounds, milliseconds) = BenchSettings.Read(
            arguments,
            settings => (settings.Number("--rounds", 3, least: 1), settings.Number("--distance", 20))
        );
        Console.WriteLine($"From the first commit to the last, at a round trip of {milliseconds} ms");
        foreach (var isSecured in (bool[])[false, true])
        {
            List<double> seconds = [];
            for (var round = 0; round < rounds; round++)
            {
                await using var lab = await LabCluster.StartAsync(new LabOptions { Name = "bench-returned" });
                var bench = new ReturnedPrimaryBench(lab, isSecured, TimeSpan.FromMilliseconds(milliseconds));
                seconds.Add((await bench.MeasureAsync()).TotalSeconds);
            }
            seconds.Sort();
            var login = isSecured ? "SCRAM with TLS" : "trust";
            Console.WriteLine($"  {login, -16}{seconds[rounds / 2]:0.00} s median, {seconds[^1]:0.00} s worst");
        }
        return 0;
    }

    async Task<TimeSpan> MeasureAsync()
    {
        await PrepareServersAsync();
        using var relay = new DelayingRelay(
            LabInstance.Loopback,
            LabInstance.Loopback,
            distance,
            lab.Instances[0].RealPort
        );
        using var service = StartService(relay.Start());
        await WaitForRouteAsync(1);

        await lab.KillAsync(1);
        await lab.PromoteAsync(2);
        await lab.FollowAsync(3, 2);
        await RunAsClientAsync(2, Insert);
        await WaitForRouteAsync(2);
        await Task.Delay(Absence, TimeProvider.System);

        var committing = CommitUntilFencedAsync();
        await lab.StartAsync(1);
        var duration = await committing;
        // The fence must have left the other primary alone.
        await RunAsClientAsync(2, Insert);
        return duration;
    }

    async Task PrepareServersAsync()
    {
        await lab.CreateShopAsync(1, CancellationToken.None);
        await RunAsClientAsync(1, "CREATE TABLE sold (id bigserial PRIMARY KEY)");
        await lab.RunInitAsync([ScrapeSides.Executable()], LabCluster.RepairRole, CancellationToken.None);
        if (isSecured)
        {
            using var key = RSA.Create(2048);
            var request = new CertificateRequest("CN=bench", key, HashAlgorithmName.SHA256, RSASignaturePadding.Pkcs1);
            var now = TimeProvider.System.GetUtcNow();
            using var certificate = request.CreateSelfSigned(now, now.AddDays(1));
            WriteServerFile("server.crt", certificate.ExportCertificatePem());
            WriteServerFile("server.key", key.ExportPkcs8PrivateKeyPem());
            await lab.ExecuteAsync(1, "ALTER SYSTEM SET ssl = on");
        }
        var rule = isSecured ? "hostssl all all 127.0.0.1/32 scram-sha-256" : "host all all 127.0.0.1/32 trust";
        WriteServerFile(
            "pg_hba.conf",
            $"local all all trust\n{rule}\nhost replication all 127.0.0.1/32 scram-sha-256\n"
        );
        await lab.ExecuteAsync(1, "SELECT pg_reload_conf()");
    }

    void WriteServerFile(string name, string content)
    {
        var path = Path.Combine(lab.Instances[0].DataDirectory, name);
        ServerAccount.Choose().WriteFile(path, content);
        File.SetUnixFileMode(path, UnixFileMode.UserRead | UnixFileMode.UserWrite);
    }

    ChildProcess StartService(int relayPort)
    {
        var instances = lab.Instances.Select(one =>
            $"{{ name: {one.Name}, host: {one.Host}, port: {(one.Number == 1 ? relayPort : one.RealPort)} }}"
        );
        var (file, password) = (Path.Combine(lab.Directory, "primacy.yaml"), LabInit.PasswordFileOf(lab));
        File.WriteAllText(
            file,
            $$"""
            listen: 127.0.0.1:{{_servicePort}}
            state: state
            clusters:
              - name: orders
                instances: [{{string.Join(", ", instances)}}]
                user: {{LabCluster.MonitorRole}}
                passwordFile: {{password}}
                managers: none
                repair: { mode: protect, user: {{LabCluster.RepairRole}}, passwordFile: {{password}} }
            """
        );
        return new("primacy", ScrapeSides.Executable(), ["watch", "--config", file], new Dictionary<string, string>());
    }

    async Task WaitForRouteAsync(int number)
    {
        using var http = new HttpClient();
        var check = new Uri($"http://127.0.0.1:{_servicePort}/clusters/orders/primary/{LabInstance.NameOf(number)}");
        if (!await Polling.UntilAsync(IsRoutedAsync, Deadline, TimeProvider.System, CancellationToken.None))
            throw new TimeoutException($"Primacy does not route to {LabInstance.NameOf(number)}.");

        async ValueTask<bool> IsRoutedAsync()
        {
            try
            {
                using var response = await http.GetAsync(check);
                return response.IsSuccessStatusCode;
            }
            catch (HttpRequestException)
            {
                return false;
            }
        }
    }

    async Task<TimeSpan> CommitUntilFencedAsync()
    {
        List<TimeSpan> commits = [];
        for (var clock = Stopwatch.StartNew(); clock.Elapsed < Deadline; )
        {
            try
            {
                await RunAsClientAsync(1, Insert);
                commits.Add(clock.Elapsed);
            }
            catch (PostgresException refusal) when (refusal.SqlState is PostgresErrorCodes.ReadOnlySqlTransaction)
            {
                return commits.LastOrDefault() - commits.FirstOrDefault();
            }
            catch (NpgsqlException)
            {
                // The server is still starting, or the fence has ended the session.
            }
            await Task.Delay(ClientPause, TimeProvider.System);
        }
        throw new TimeoutException("The returned primary was not fenced.");
    }

    async Task RunAsClientAsync(int number, string sql)
    {
        var login = new NpgsqlConnectionStringBuilder(
            lab.ConnectionString(number, LabCluster.ShopRole, LabCluster.ShopDatabase)
        )
        {
            Port = lab.Instances[number - 1].RealPort,
            SslMode = SslMode.Prefer,
            Pooling = true,
        };
        await using var session = new NpgsqlConnection(login.ConnectionString);
        await session.OpenAsync();
        await using var command = new NpgsqlCommand(sql, session);
        await command.ExecuteNonQueryAsync();
    }
}
