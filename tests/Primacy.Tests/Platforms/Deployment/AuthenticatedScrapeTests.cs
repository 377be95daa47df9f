using System.Globalization;
using Primacy.Tests.Web.Security;
using Xunit;

namespace Primacy.Tests.Deployment;

/// <summary>Scrapes a Primacy with TLS and authentication from a real Prometheus.</summary>
public sealed class AuthenticatedScrapeTests
{
    [Fact]
    public async Task Prometheus_needs_the_password_to_scrape_over_TLS()
    {
        Assert.SkipWhen(PrometheusServer.Programs.Count == 0, "no Prometheus is installed (Debian: prometheus)");
        using var service = await SecuredService.StartAsync(SecuredService.Tls + SecuredService.Users);
        var target = string.Create(CultureInfo.InvariantCulture, $"localhost:{service.Address.Port}");
        await File.WriteAllTextAsync(
            service["prometheus.yaml"],
            $$"""
            global: { scrape_interval: 1s }
            scrape_configs:
              - job_name: known
                scheme: https
                tls_config: { ca_file: server.crt }
                basic_auth: { username: alice, password: geheim }
                static_configs: [{ targets: ["{{target}}"] }]
              - job_name: guessing
                scheme: https
                tls_config: { ca_file: server.crt }
                basic_auth: { username: alice, password: guess }
                static_configs: [{ targets: ["{{target}}"] }]
            """,
            TestContext.Current.CancellationToken
        );
        foreach (var program in PrometheusServer.Programs)
        {
            using var directory = new TemporaryDirectory();
            using var prometheus = PrometheusServer.Start(program, service["prometheus.yaml"], directory.Path);

            await prometheus.FindsAsync("up{job='known'} == 1");
            await prometheus.FindsAsync("up{job='guessing'} == 0");
            await prometheus.FindsAsync("primacy_cluster_primaries{job='known'}");
        }
    }
}
