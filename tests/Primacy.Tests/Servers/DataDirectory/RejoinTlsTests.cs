using Xunit;

namespace Primacy.Tests.DataDirectory;

public sealed class RejoinTlsTests
{
    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Rejoin_FirstPrimaryOfAClusterThatVerifies_StreamsWithVerifyFullAlthoughNotAskedTo()
    {
        await using var lab = await RejoinedServer.StartLabAsync();
        var server = new RejoinedServer(lab);
        var directory = await server.ShellAsync(
            "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=db "
                + $"-addext subjectAltName=IP:{lab.Instances[1].Host} -keyout db.key -out db.crt 2>/dev/null; pwd"
        );
        var files = $"{directory.Trim()}/db";
        await server.PromoteAsync(2, 1);
        await server.SqlAsync(
            2,
            $"ALTER SYSTEM SET primary_conninfo = 'host=node-1 sslmode=verify-full sslrootcert={files}.crt'",
            $"ALTER SYSTEM SET ssl_cert_file = '{files}.crt'",
            $"ALTER SYSTEM SET ssl_key_file = '{files}.key'",
            "ALTER SYSTEM SET ssl = on"
        );
        await lab.StopAsync(2, Cancellation);
        await lab.StartAsync(2, Cancellation);

        await server.RunAsync(1, 2, 0, "--no-copy");

        await server.AssertFollowsAsync(1, 2);
        var used = await lab.QueryScalarAsync<string>(1, "SHOW primary_conninfo", Cancellation);
        Assert.Contains($"sslmode=verify-full sslrootcert={files}.crt", used, StringComparison.Ordinal);
    }
}
