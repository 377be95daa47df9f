using System.Runtime.Versioning;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using CliWrap;
using CliWrap.Buffered;
using Primacy.Configuration;
using Primacy.Postgres;
using Primacy.Tests.Monitoring;
using Xunit;

namespace Primacy.Tests.Configuration;

/// <summary>With the same connection string, variables and files, Primacy logs in exactly where psql does.</summary>
[UnsupportedOSPlatform("windows")]
public sealed class PsqlParityTests(LoginServer server) : IClassFixture<LoginServer>, IDisposable
{
    const string Psql = "/usr/bin/psql";
    const string Tls = "user=certified sslmode=require";

    readonly TemporaryDirectory _home = new();
    readonly Dictionary<string, string?> _variables = [];

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    string Address => $"host=127.0.0.1 port={server.Port} dbname=postgres";

    [Theory]
    [InlineData("db9:5432:*:app:pa:ss\nold entry\ndb9:5432:*:app\n*:*:*:*:secret", "secret", true)]
    [InlineData("# comment\r\n\r\n127.0.0.1:*:postgres:*:secret\r\n", "secret", true)]
    [InlineData("*:*:*:*:abc ", "abc ", true)]
    [InlineData("*:*:*:*:abc ", "abc", false)]
    [InlineData(@"*:*:*:*:a\:b\\c\d\", @"a:b\cd\", true)]
    [InlineData("*:*:*:*:pa:ss", "pa", true)]
    [InlineData("*:1:*:*:x\n*:*:other:*:x\n*:*:*:other:x\n\\*:*:*:*:x\n*:*:*:*:secret", "secret", true)]
    [InlineData("*:*:*:*:first\n*:*:*:*:secret", "secret", false)]
    [InlineData(" *:*:*:*:secret\nlocalhost:*:*:*:secret", "secret", false)]
    public async Task PassFile_IsReadAsByPsql(string content, string password, bool connects)
    {
        _variables["PGPASSFILE"] = Write("pgpass", content);

        await AssertBothAsync(connects, $"{Address} user={await server.CreateRoleAsync(password)}");
    }

    [Theory]
    [InlineData("db1", "db1")]
    [InlineData("::1", "::1")]
    [InlineData("::1", @"\:\:1")]
    public async Task PassFile_WithHostaddr_MatchesTheHost(string host, string field)
    {
        _variables["PGPASSFILE"] = Write("pgpass", $"127.0.0.1:*:*:*:wrong\n{field}:*:*:*:secret");

        await AssertBothAsync(
            true,
            $"{Address} host={host} hostaddr=127.0.0.1 user={await server.CreateRoleAsync("secret")}"
        );
    }

    [Theory]
    [InlineData("5µm²´½º¨")]
    [InlineData("größe€§")]
    [InlineData("no\u00A0break\u200Bzero\u00ADsoft")]
    [InlineData("o\u0308\u0323\u1112\u1161\u11ABｶﾞ")]
    [InlineData("\u05D0²\u05D1")]
    // SASLprep rejects these, so that they are used unchanged.
    [InlineData("µ😀")]
    [InlineData("µ₹")]
    [InlineData("µ\t")]
    [InlineData("\u05D0µ\u05D1")]
    [InlineData("\u05D0²")]
    [InlineData("\u00AD")]
    public async Task Password_NotAscii_IsPreparedAsByPsql(string password)
    {
        _variables["PGPASSWORD"] = password;

        await AssertBothAsync(true, $"{Address} user={await server.CreateRoleAsync(password)}");
    }

    [Theory]
    [InlineData("service=orders", "other", true)]
    [InlineData("dbname=postgres", "orders", true)]
    [InlineData("password=wrong", "orders", false)]
    public async Task Service_OverridesVariablesButNotTheString(string text, string variable, bool connects)
    {
        var lines = $"{Address} user={await server.CreateRoleAsync("a=b")} password=a=b password=later".Replace(
            ' ',
            '\n'
        );
        Write(".pg_service.conf", "[other]\nnot read");
        Write("pg_service.conf", $"# comment\n[orders]\n  {lines}\n[next]\nsslmode=wrong");
        (_variables["PGSERVICE"], _variables["PGSYSCONFDIR"], _variables["PGUSER"]) = (variable, _home.Path, "wrong");

        await AssertBothAsync(connects, text);
    }

    [Theory]
    [InlineData("rsa", "pkcs8 -topk8 -nocrypt -outform der")]
    [InlineData("rsa", "rsa -traditional -outform der")]
    [InlineData("rsa", "pkcs8 -topk8")]
    [InlineData("ec", "pkcs8 -topk8 -nocrypt")]
    [InlineData("ec", "ec -outform der")]
    public async Task ClientKey_InFormatOfOpenSsl_IsAccepted(string kind, string conversion)
    {
        await server.OpenSslAsync($"{conversion} -in {kind}.key -passout pass:phrase -out {Write("key", "")}");

        await AssertBothAsync(
            true,
            $"{Address} {Tls} sslcert={server[$"{kind}.crt"]} sslkey={_home["key"]} sslpassword=phrase"
        );
    }

    [Theory]
    [InlineData("rsa", "rsa -traditional -aes256")]
    [InlineData("rsa", "rsa -traditional -des3")]
    [InlineData("ec", "ec -aes128")]
    public async Task ClientKey_WithTraditionalEncryption_WorksAfterTheAdvisedCommand(string kind, string conversion)
    {
        await server.OpenSslAsync($"{conversion} -in {kind}.key -passout pass:phrase -out {Write("old", "")}");
        var login = $"{Address} {Tls} sslcert={server[$"{kind}.crt"]} sslpassword=phrase";
        var command = $"pkcs8 -topk8 -in {_home["old"]} -out";

        var refused = Assert.IsType<LoadedConfiguration.Invalid>(Load($"{login} sslkey={_home["old"]}"));

        Assert.Contains($"openssl {command} NEW_FILE", string.Join('\n', refused.Errors), StringComparison.Ordinal);
        await server.OpenSslAsync($"{command} {Write("new", "")} -passin pass:phrase -passout pass:phrase");
        await AssertBothAsync(true, $"{login} sslkey={_home["new"]}");
    }

    [Theory]
    [InlineData("db1", true)]
    [InlineData("db2", false)]
    public async Task VerifyFull_WithHostaddr_VerifiesTheHost(string host, bool connects) =>
        await AssertBothAsync(
            connects,
            $"{Address} host={host} hostaddr=127.0.0.1 sslmode=verify-full sslrootcert={server["server.crt"]} "
                + $"user={await server.CreateRoleAsync("secret")} password=secret"
        );

    [Theory]
    [InlineData("sslcrl", "other", true)]
    [InlineData("sslcrl", "revoked", false)]
    [InlineData("sslcrl", "expired", false)]
    [InlineData("sslcrl", "forged", false)]
    [InlineData("sslcrl", "missing", true)]
    [InlineData("sslcrldir", "other", true)]
    [InlineData("sslcrldir", "revoked", false)]
    [InlineData("sslcrldir", "missing", false)]
    [InlineData("default", "other", true)]
    [InlineData("default", "revoked", false)]
    public async Task RevocationList_IsCheckedAsByPsql(string place, string kind, bool connects)
    {
        using var root = X509Certificate2.CreateFromPemFile(server["server.crt"], server["server.key"]);
        using var forger = Certificates.SelfSigned("db1");
        var (list, now) = (new CertificateRevocationListBuilder(), TimeProvider.System.GetUtcNow());
        list.AddEntry(kind == "revoked" ? root.SerialNumberBytes.Span : [1], now.AddDays(-2));
        var until = now.AddDays(kind == "expired" ? -1 : 1);
        var der = list.Build(
            kind == "forged" ? forger : root,
            1,
            until,
            HashAlgorithmName.SHA256,
            null,
            now.AddDays(-2)
        );
        var directory = Directory.CreateDirectory(_home[".postgresql"]).FullName;
        if (kind != "missing")
            Write(
                place == "default" ? ".postgresql/root.crl" : ".postgresql/a.crl",
                PemEncoding.WriteString("X509 CRL", der)
            );
        await server.OpenSslAsync($"rehash {directory}");
        if (place != "default")
            _variables[$"PG{place.ToUpperInvariant()}"] = place == "sslcrl" ? $"{directory}/a.crl" : directory;

        await AssertBothAsync(
            connects,
            $"{Address} sslmode=verify-ca sslrootcert={server["server.crt"]} {await LoginAsync()}"
        );
    }

    [Theory]
    [InlineData("/CN=127.0.0.1 -addext subjectAltName=IP:127.0.0.9", false)]
    [InlineData("/CN=127.0.0.1 -addext subjectAltName=DNS:other", true)]
    [InlineData("/CN=other -addext subjectAltName=DNS:127.0.0.1", true)]
    [InlineData("/CN=other -addext subjectAltName=IP:127.0.0.9,IP:127.0.0.1", true)]
    [InlineData("/CN=127.0.0.1 -sha384 -sigopt rsa_padding_mode:pss", true)]
    [InlineData("/CN=127.0.0.2", false)]
    public async Task ServerCertificate_ForAnAddress_IsJudgedAsByPsql(string subject, bool connects)
    {
        await server.OpenSslAsync($"req -x509 -key rsa.key -out {_home["own.crt"]} -subj {subject}");
        await server.UseCertificateAsync(_home["own.crt"], "rsa.key");
        try
        {
            await AssertBothAsync(
                connects,
                $"{Address} sslmode=verify-full channel_binding=require sslrootcert={_home["own.crt"]} {await LoginAsync()}"
            );
        }
        finally
        {
            await server.UseCertificateAsync(server["server.crt"], "server.key");
        }
    }

    [Theory]
    [InlineData("ssl_min_protocol_version=TLSv1.3", "TLSv1.3")]
    [InlineData("ssl_max_protocol_version=TLSv1.2", "TLSv1.2")]
    public async Task ProtocolVersion_IsHonoured(string setting, string version)
    {
        await using var connection = await OpenAsync($"{Address} {setting} {await LoginAsync()}");

        Assert.Equal(
            [version],
            await connection.QueryRowAsync("SELECT version FROM pg_stat_ssl WHERE pid = pg_backend_pid()")
        );
    }

    [Fact]
    public async Task RequirePeer_IsCheckedAsByPsql()
    {
        var owner = await CliWrap
            .Cli.Wrap("stat")
            .WithArguments(["-c", "%U", server["PG_VERSION"]])
            .ExecuteBufferedAsync(Cancellation);
        var local = $"host={server.SocketDirectory} port={server.Port} dbname=postgres user=postgres";

        await AssertBothAsync(true, $"{local} requirepeer={owner.StandardOutput.Trim()}");
        await AssertBothAsync(false, $"{local} requirepeer=other");
        await AssertBothAsync(true, $"{Address} requirepeer=other {await LoginAsync()}");
    }

    /// <summary>psql only knows the setting from version 16.</summary>
    [Fact]
    public async Task CertificateMode_Require_NeedsACertificateThatTheServerRequests()
    {
        var text = $"{Address} sslcertmode=require {await LoginAsync()}";
        var withCertificate = $"{text} sslcert={server["ec.crt"]} sslkey={server["ec.key"]}";
        Assert.Null(await TryLoginAsync(withCertificate));
        Assert.StartsWith("sslcertmode is require", await TryLoginAsync(text), StringComparison.Ordinal);

        await server.UseCertificateAsync(server["server.crt"], "server.key", authority: "");
        var error = await TryLoginAsync(withCertificate);
        await server.UseCertificateAsync(server["server.crt"], "server.key");

        Assert.StartsWith("sslcertmode is require", error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("sslrootcert=ec.crt sslcrl=ec.crt", "ec.crt contains no certificate revocation list")]
    [InlineData("sslcert=ec.crt sslkey=rsa.key", "rsa.key does not contain the private key of CN=certified")]
    [InlineData("sslcert=ed.crt sslkey=ed.key", "ed.key is an EdDSA key")]
    [InlineData("sslrootcert=ec.key", "ec.key contains no certificate")]
    public void UnusableCertificate_IsAnErrorOfTheConfiguration(string files, string message)
    {
        var loaded = Load($"{Address} {Tls} {files.Replace("=", $"={server[""]}/", StringComparison.Ordinal)}");

        var error = Assert.Single(Assert.IsType<LoadedConfiguration.Invalid>(loaded).Errors);
        Assert.Contains(message, error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task RootInDerAndClientInPkcs12_AreAcceptedBeyondPsql()
    {
        await server.OpenSslAsync($"x509 -in server.crt -outform der -out {_home["root.cer"]}");
        await server.OpenSslAsync($"pkcs12 -export -in ec.crt -inkey ec.key -passout pass:x -out {_home["me.pfx"]}");

        Assert.Null(
            await TryLoginAsync(
                $"{Address} {Tls} sslrootcert={_home["root.cer"]} sslcert={_home["me.pfx"]} sslpassword=x"
            )
        );
    }

    [Fact]
    public async Task WrongPassword_FromPassFile_NamesTheFile()
    {
        _variables["PGPASSFILE"] = Write("pgpass", "*:*:*:*:wrong");

        var error = await TryLoginAsync($"{Address} user={await server.CreateRoleAsync("secret")}");

        Assert.EndsWith($"the password is from {_home["pgpass"]}", error, StringComparison.Ordinal);
    }

    public void Dispose() => _home.Dispose();

    async Task AssertBothAsync(bool connects, string text)
    {
        Assert.SkipUnless(File.Exists(Psql), "psql is not installed");
        var psql = await CliWrap
            .Cli.Wrap(Psql)
            .WithArguments(["--no-psqlrc", "--no-password", "--command=SELECT", text])
            .WithEnvironmentVariables(variables => variables.Set("HOME", _home.Path).Set(_variables))
            .WithValidation(CommandResultValidation.None)
            .ExecuteBufferedAsync(Cancellation);
        var error = await TryLoginAsync(text);

        Assert.True(connects == psql.IsSuccess, $"psql: {psql.StandardError}");
        Assert.True(connects == (error is null), $"Primacy: {error}");
    }

    async Task<string> LoginAsync() => $"user={await server.CreateRoleAsync("secret")} password=secret";

    Task<PostgresConnection> OpenAsync(string text) =>
        PostgresConnection.OpenAsync(
            Assert.IsType<LoadedConfiguration.Valid>(Load(text)).Options.Clusters[0].Instances[0].Connection,
            ProbeExtensions.GenerousTimeout,
            Cancellation
        );

    async Task<string?> TryLoginAsync(string text)
    {
        try
        {
            await using var connection = await OpenAsync(text);
            return null;
        }
        catch (Exception e) when (ConnectionErrors.IsExpected(e))
        {
            return e.Message;
        }
    }

    LoadedConfiguration Load(string text) =>
        new ConfigurationSource(
            new CommandLineSettings { Connections = [text] },
            ProcessEnvironment.Current with
            {
                HomeDirectory = _home.Path,
                ReadVariable = _variables.GetValueOrDefault,
            }
        ).Load();

    string Write(string name, string content)
    {
        File.WriteAllText(_home[name], content);
        File.SetUnixFileMode(_home[name], UnixFileMode.UserRead | UnixFileMode.UserWrite);
        return _home[name];
    }
}

/// <summary>A server with TLS as "db1". The role "certified" needs a certificate, all others a password.</summary>
public sealed class LoginServer : IAsyncLifetime
{
    const string Ec = "ec -pkeyopt ec_paramgen_curve:prime256v1";

    ProbeLab _lab = null!;

    public int Port => _lab.Lab.Instances[0].RealPort;

    public string SocketDirectory => _lab.Lab.Instances[0].SocketDirectory;

    public string this[string file] => Path.Combine(_lab.Lab.Instances[0].DataDirectory, file);

    public async ValueTask InitializeAsync()
    {
        _lab = await ProbeLab.StartAsync();
        // Created by the server, so that it owns the file.
        await _lab.RunAsync(1, "COPY (SELECT WHERE false) TO PROGRAM 'touch server.key server.crt'");
        await IssueAsync("server", Ec, "/CN=db1");
        foreach (var (name, algorithm) in new[] { ("ec", Ec), ("rsa", "rsa:2048"), ("ed", "ed25519") })
            await IssueAsync(name, algorithm, "/CN=certified -CA server.crt -CAkey server.key");
        await _lab.RunAsync(1, "CREATE ROLE certified LOGIN; CREATE ROLE people");
        await File.AppendAllTextAsync(
            this["postgresql.auto.conf"],
            "ssl = on\nssl_ca_file = 'server.crt'\npassword_encryption = 'scram-sha-256'\n"
        );
        var rules = await _lab.QueryAsync(1, "SHOW hba_file");
        await File.WriteAllTextAsync(
            rules,
            "hostssl all certified all cert\nhost all +people all scram-sha-256\n" + await File.ReadAllTextAsync(rules)
        );
        await _lab.RestartAsync(1);
    }

    public async Task<string> CreateRoleAsync(string password)
    {
        var name = $"u{Guid.NewGuid():N}";
        await _lab.RunAsync(1, $"CREATE ROLE {name} LOGIN PASSWORD $${password}$$ IN ROLE people");
        return name;
    }

    /// <summary>Makes the server present a certificate, and request those of clients if it has an authority.</summary>
    public async Task UseCertificateAsync(string certificate, string key, string authority = "server.crt")
    {
        var name = $"{Guid.NewGuid():N}";
        foreach (var (source, extension) in new[] { (certificate, "crt"), (this[key], "key") })
        {
            using var copy = new TemporaryDirectory();
            File.Copy(source, copy[$"{name}.{extension}"]);
            await _lab.InstallFileAsync(1, copy[$"{name}.{extension}"]);
        }
        await _lab.RunAsync(1, $"ALTER SYSTEM SET ssl_cert_file = '{name}.crt'");
        await _lab.RunAsync(1, $"ALTER SYSTEM SET ssl_key_file = '{name}.key'");
        await _lab.RunAsync(1, $"ALTER SYSTEM SET ssl_ca_file = '{authority}'");
        await _lab.RunAsync(1, "SELECT pg_reload_conf()");
        await Eventually.Holds(
            async () => await _lab.QueryAsync(1, "SHOW ssl_cert_file") == $"{name}.crt",
            "the server has reloaded its configuration"
        );
    }

    public async Task OpenSslAsync(string arguments) =>
        await CliWrap
            .Cli.Wrap("openssl")
            .WithArguments(arguments)
            .WithWorkingDirectory(this[""])
            .ExecuteBufferedAsync();

    public ValueTask DisposeAsync() => _lab.DisposeAsync();

    Task IssueAsync(string name, string algorithm, string subject) =>
        OpenSslAsync($"req -x509 -nodes -newkey {algorithm} -keyout {name}.key -out {name}.crt -subj {subject}");
}
