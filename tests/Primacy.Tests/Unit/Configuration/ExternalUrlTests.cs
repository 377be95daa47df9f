using Primacy.Configuration;
using Xunit;

namespace Primacy.Tests.Configuration;

public sealed class ExternalUrlTests
{
    [Theory]
    [InlineData(true, "http://localhost:9432/", "https://localhost:9432/")]
    [InlineData(true, "http://proxy.example/", "http://proxy.example/")]
    [InlineData(false, "http://localhost:9432/", "http://localhost:9432/")]
    public void Links_ToTheOwnPort_UseTlsIfTheServiceDoes(bool hasTls, string configured, string expected)
    {
        using var files = new TemporaryDirectory();
        using var certificate = Certificates.SelfSigned("localhost");
        Certificates.Write(certificate, files["server.crt"], files["server.key"]);
        File.WriteAllText(files["web.yaml"], "tls_server_config: { cert_file: server.crt, key_file: server.key }");
        File.WriteAllText(files["p.yaml"], $"externalUrl: {configured}\nclusters: [{{ name: a, host: db1, user: u }}]");
        var settings = new CommandLineSettings
        {
            ConfigFile = files["p.yaml"],
            WebConfigFile = hasTls ? files["web.yaml"] : null,
        };

        var loaded = new ConfigurationSource(settings, TestEnvironment.Nothing).Load();

        Assert.Equal(expected, $"{Assert.IsType<LoadedConfiguration.Valid>(loaded).Options.Notifications.ExternalUrl}");
    }
}
