using Primacy.Configuration;
using Primacy.Configuration.Setup;
using Primacy.Postgres;
using Xunit;

namespace Primacy.Tests.Configuration;

public sealed class DeclaredMembersTests
{
    [Theory]
    [InlineData("127.0.0.1", "db2", "localhost", 5433)]
    [InlineData("127.0.0.9", "new", "127.0.0.9", 5432)]
    public async Task LoginAt_FromASocket_HasTheChecksAndNamesOfTheFile(
        string address,
        string name,
        string host,
        int port
    )
    {
        using var files = new TemporaryDirectory();
        await File.WriteAllTextAsync(
            files["primacy.yaml"],
            "clusters: [{ name: a, user: u, sslmode: require, "
                + "instances: [{ name: db2, host: localhost, port: 5433 }] }]",
            TestContext.Current.CancellationToken
        );
        var source = new ConfigurationSource(new() { ConfigFile = files["primacy.yaml"] }, TestEnvironment.Nothing);
        var declared = new DeclaredMembers([
            .. Assert.IsType<LoadedConfiguration.Valid>(source.Load()).Options.Clusters,
        ]);
        var from = new SurveyedServer(new() { Host = files.Path, User = "postgres" }, null, null);

        var login = await declared.LoginAtAsync(from, address, 5432, name, TestContext.Current.CancellationToken);

        Assert.Equal((host, port, SslMode.Require), (login.Host, login.Port, login.SslMode));
    }
}
