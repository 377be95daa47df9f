using CliWrap;
using CliWrap.Buffered;
using Primacy.Peers;
using Primacy.Tests.Hosting;
using Primacy.Tests.Monitoring;
using Xunit;

namespace Primacy.Tests.Postgres;

public sealed class KerberosLoginTests
{
    const string KeyDistributionCenter = "/usr/sbin/krb5kdc";

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Watch_ServerRequestsKerberos_LogsInOnceATicketIsAvailable()
    {
        Assert.SkipUnless(File.Exists(KeyDistributionCenter), "MIT Kerberos is not installed");
        await using var servers = await ProbeLab.StartAsync();
        using var files = new TemporaryDirectory();
        var port = FreePort.Take();
        await File.WriteAllTextAsync(
            files["krb5.conf"],
            $$"""
            [libdefaults]
            default_realm = PRIMACY.TEST
            default_ccache_name = {{files["tickets"]}}
            default_client_keytab_name = {{files["client.keytab"]}}
            dns_canonicalize_hostname = false
            qualify_shortname = ""
            [realms]
            PRIMACY.TEST = {
              kdc = 127.0.0.1:{{port}}
              kdc_listen = 127.0.0.1:{{port}}
              kdc_tcp_listen = 127.0.0.1:{{port}}
              database_name = {{files["principals"]}}
              key_stash_file = {{files["stash"]}}
            }
            """,
            Cancellation
        );
        await Kerberos("kdb5_util", "create", "-s", "-P", "master").ExecuteBufferedAsync(Cancellation);
        await AddPrincipalAsync("postgres/localhost", "server.keytab");
        await File.WriteAllTextAsync(
            files["pg_hba.conf"],
            "local all all trust\nhost all primacy samenet gss include_realm=0\nhost all all samenet trust\n",
            Cancellation
        );
        await servers.InstallFileAsync(1, files["pg_hba.conf"]);
        await servers.InstallFileAsync(1, files["server.keytab"]);
        await servers.RunAsync(1, "ALTER SYSTEM SET krb_server_keyfile = 'server.keytab'");
        await servers.RestartAsync(1);
        using var stop = new CancellationTokenSource();
        Task center = Kerberos("krb5kdc", "-n").ExecuteAsync(stop.Token);
        try
        {
            using var watcher = TestService.StartProgramIn(
                [("KRB5_CONFIG", files["krb5.conf"])],
                [
                    $"host=localhost port={servers.Settings(1).Port} user=primacy",
                    "--listen",
                    "127.0.0.1:0",
                    "--state",
                    files["state"],
                ]
            );
            await ReportsAsync(watcher, "no usable ticket for postgres/localhost");
            await AddPrincipalAsync("primacy", "client.keytab");
            await ReportsAsync(watcher, "\"healthy\"");
        }
        finally
        {
            await stop.CancelAsync();
            await center.ConfigureAwait(
                ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext
            );
        }

        Command Kerberos(string program, params string[] arguments) =>
            CliWrap
                .Cli.Wrap($"/usr/sbin/{program}")
                .WithArguments(arguments)
                .WithEnvironmentVariables(all =>
                    all.Set("KRB5_CONFIG", files["krb5.conf"]).Set("KRB5_KDC_PROFILE", files["krb5.conf"])
                );

        async Task AddPrincipalAsync(string name, string keytab)
        {
            await Kerberos("kadmin.local", "addprinc", "-randkey", name).ExecuteBufferedAsync(Cancellation);
            await Kerberos("kadmin.local", "ktadd", "-k", files[keytab], name).ExecuteBufferedAsync(Cancellation);
        }
    }

    static Task ReportsAsync(WatchProcess watcher, string text) =>
        watcher.HoldsAsync(
            async () => (await watcher.GetAsync("/api/v1/clusters"))?.Contains(text, StringComparison.Ordinal) is true,
            $"the cluster is reported with {text}"
        );
}
