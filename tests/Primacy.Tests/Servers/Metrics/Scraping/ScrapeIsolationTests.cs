using System.Net;
using System.Net.Sockets;
using Primacy.Metrics.Scraping;
using Primacy.Postgres;
using Xunit;

namespace Primacy.Tests.Metrics.Scraping;

/// <summary>Isolation of scraped queries and servers from each other's failures.</summary>
public sealed class ScrapeIsolationTests(SharedServers servers) : IClassFixture<SharedServers>
{
    const string Healthy = "well: { query: SELECT 1 AS v, metrics: [{ v: { usage: GAUGE } }] }";

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Session_terminated_between_scrapes_is_reopened_without_an_error()
    {
        await using var lab = ScrapedLab.Of(servers.Lab);
        await lab.Servers.RunAsync(1, "CREATE DATABASE besides");
        lab.Configure(
            "{ autoDiscoverDatabases: true, customMetrics: { d: { query: 'SELECT current_database() AS l, 1 AS v', metrics: [{ l: { usage: LABEL } }, { v: { usage: GAUGE } }] } } }"
        );
        await lab.ScrapeAsync();

        await lab.Servers.RunAsync(
            1,
            "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = 'primacy'"
        );

        var page = await lab.ScrapeAsync();
        Assert.Empty(lab.Log);
        Assert.Equal(["besides", "postgres"], page.Where(s => s.Name == "d_v").Select(s => s.Label("l")).Order());
    }

    [Fact]
    public async Task Functions_of_other_roles_are_called_by_custom_queries_only()
    {
        await using var lab = ScrapedLab.Of(servers.Lab);
        // It fits the arguments of the built-in query better than the function of PostgreSQL.
        await lab.Servers.RunAsync(
            1,
            "CREATE FUNCTION public.pg_has_role(text, text) RETURNS bool LANGUAGE plpgsql AS 'BEGIN RAISE $$called$$; END';"
                + "CREATE FUNCTION public.own() RETURNS int LANGUAGE sql AS 'SELECT 7'"
        );
        var options = ScrapedLab.Read("customMetrics: { mine: { query: SELECT own() AS v } }");
        lab.Configure(
            options with
            {
                Collectors = [.. options.Collectors.Select(one => one with { IsOn = one.Name == "database" })],
            }
        );

        for (var i = 0; i < 2; i++)
        {
            var page = await lab.ScrapeAsync();
            Assert.Equal("7", page.Value("mine_v"));
            Assert.Equal("1", page.Value("pg_scrape_collector_success", "collector=database"));
        }
        Assert.Empty(lab.Log);
        await lab.Servers.RunAsync(1, "DROP FUNCTION public.pg_has_role(text, text)");
    }

    [Fact]
    public async Task Query_that_terminates_its_session_is_not_retried_and_does_not_affect_others()
    {
        await using var lab = ScrapedLab.Of(servers.Lab);
        lab.Configure(
            $"customMetrics: {{ first: {{ query: SELECT 1 AS v }}, bad: {{ query: SELECT pg_terminate_backend(pg_backend_pid()) AS v }}, {Healthy} }}"
        );

        for (var i = 0; i < 2; i++)
        {
            var page = await lab.ScrapeAsync();
            Assert.Equal("1", page.Value("first_v"));
            Assert.Equal("1", page.Value("well_v"));
            Assert.Equal("0", page.Value("pg_scrape_collector_success", "collector=custom.bad"));
        }
        Assert.Contains("terminating connection", Assert.Single(lab.Log), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("SELECT 7 AS v; SELECT 8 AS v", "7")]
    [InlineData("SET LOCAL work_mem = '1MB'; SELECT 9 AS v;", "9")]
    public async Task First_of_several_statements_that_returns_rows_is_exported(string sql, string value)
    {
        await using var lab = ScrapedLab.Of(servers.Lab);
        lab.Configure($"customMetrics: {{ several: {{ query: \"{sql}\" }}, {Healthy} }}");

        for (var i = 0; i < 2; i++)
        {
            var page = await lab.ScrapeAsync();
            Assert.Equal(value, page.Value("several_v"));
            Assert.Equal("1", page.Value("well_v"));
        }
    }

    [Fact]
    public async Task Two_queries_with_the_same_text_are_both_exported()
    {
        await using var lab = ScrapedLab.Of(servers.Lab);
        lab.Configure("customMetrics: { one: { query: SELECT 1 AS v }, other: { query: SELECT 1 AS v } }");

        for (var i = 0; i < 2; i++)
        {
            var page = await lab.ScrapeAsync();
            Assert.Equal("1", page.Value("one_v"));
            Assert.Equal("1", page.Value("other_v"));
        }
    }

    /// <summary>
    /// The listener accepts connections and never responds, like a frozen server, because that many real servers are
    /// not available.
    /// </summary>
    [Fact]
    public async Task Connection_attempts_to_unresponsive_servers_are_limited()
    {
        const int Many = 60;
        using var silent = new TcpListener(IPAddress.Any, 0);
        silent.Start(Many);
        var (open, most) = (new List<Socket>(), 0);
        var listening = Task.Run(
            async () =>
            {
                while (true)
                {
                    open.Add(await silent.AcceptSocketAsync(Cancellation));
                    open.RemoveAll(IsClosed);
                    most = Math.Max(most, open.Count);
                }
            },
            Cancellation
        );
        var port = ((IPEndPoint)silent.LocalEndpoint).Port;
        await using var scrapers = new ConfiguredTargets(
            new(TimeProvider.System),
            TimeProvider.System,
            new Microsoft.Extensions.Logging.Logger<ConfiguredTargets>(new LogLines())
        );
        scrapers.Configure(
            ScrapedLab.Read($"customMetrics: {{ {Healthy} }}"),
            [.. Enumerable.Range(1, Many).Select(i => Silent(i, port))]
        );

        var result = await scrapers.ScrapeAsync(null, TimeSpan.FromSeconds(20));

        Assert.Equal(Many, result!.Scrapes.Count);
        Assert.InRange(most, 2, new AdmissionControl(TimeProvider.System).ScrapeLogins.Max);
        silent.Stop();
        open.ForEach(socket => socket.Dispose());
        await listening.ConfigureAwait(
            ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext
        );
    }

    static bool IsClosed(Socket socket)
    {
        var bytes = new byte[64];
        while (socket.Poll(0, SelectMode.SelectRead))
        {
            if (socket.Receive(bytes) > 0)
                continue;
            socket.Dispose();
            return true;
        }
        return false;
    }

    static ScrapeTarget Silent(int number, int port)
    {
        var settings = new Primacy.Postgres.ConnectionSettings
        {
            Host = $"127.0.0.{number}",
            Port = port,
            User = "nobody",
            ConnectTimeout = TimeSpan.FromSeconds(1),
        };
        return new ScrapeTarget("orders", $"s{number}", settings.Host, settings);
    }
}
