using Primacy.Hooks;
using Primacy.Postgres;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Hooks;

/// <summary>The unit of the running guard, and the settings of the HA manager from which it is made.</summary>
public sealed class WatchUnitTests : IDisposable
{
    readonly TemporaryDirectory _files = new();

    public void Dispose() => _files.Dispose();

    [Fact]
    public void Text_WithSpecialCharacters_KeepsThemAsText()
    {
        var unit = UnitOf("/srv/100% $HOME/orders");

        var text = unit.TextOf([
            "/usr/bin/primacy",
            "guard",
            "-D",
            "/srv/100% $HOME/orders",
            """user='a\'"b'""",
            "--watch",
        ]);

        Golden.Verify("watch-unit", $"# {unit.Path}\n{text}");
    }

    [Fact]
    public void Text_WithALineBreak_IsRefused()
    {
        var refusal = Assert.Throws<HookException>(() => UnitOf("/srv/orders").TextOf(["host=a\nUser=root"]));

        Assert.Contains("has a line break", refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void Text_ForDataBelowUsr_LeavesItWritable() =>
        Assert.Contains("ProtectSystem=no\n", UnitOf("/usr/local/pgsql/data").TextOf([]), StringComparison.Ordinal);

    [Fact]
    public void Name_OfTwoMembersWithTheSameLastPart_Differs() =>
        Assert.NotEqual(UnitOf("/srv/15/main").Name, UnitOf("/srv/16/main").Name, StringComparer.Ordinal);

    [Theory]
    [InlineData("restapi: { listen: '0.0.0.0:8009', connect_address: 'db1:8009' }", "http://127.0.0.1:8009")]
    [InlineData("restapi: { listen: '10.0.0.1:8008' }", "http://10.0.0.1:8008")]
    [InlineData("restapi: { listen: '[::]:8008' }", "http://[::1]:8008")]
    [InlineData(
        "restapi: { listen: '*:8008', connect_address: 'db1:8008', certfile: /s.crt, cafile: /ca.crt }",
        "https://db1:8008 --ca /ca.crt"
    )]
    [InlineData(
        "restapi: { listen: 'db1:8008', certfile: /s.crt, keyfile: /s.key, verify_client: required }",
        "https://db1:8008 --cert /s.crt --key /s.key"
    )]
    [InlineData(
        "restapi: { listen: 'db1:8008', certfile: /s.crt, cafile: /a, verify_client: required }\n"
            + "ctl: { cacert: /b, certfile: /c.pem }",
        "https://db1:8008 --ca /b --cert /c.pem"
    )]
    public void PatroniApi_InAnotherFileOfTheDirectory_IsFound(string settings, string expected)
    {
        File.WriteAllText(_files["api.yml"], settings);

        var api = PatroniApi.Of(OpenPatroni("data_dir: /srv/orders"));

        Assert.Equal($"--patroni {expected}", string.Join(' ', api.Options));
    }

    [Fact]
    public void Login_OfPatroni_KeepsItsPasswordInAFile()
    {
        var patroni = OpenPatroni(
            @"authentication: { superuser: { username: boss, password: 'a:b\c', sslrootcert: ca.crt } }",
            new() { ["PATRONI_SUPERUSER_USERNAME"] = "admin" }
        );

        var login = MemberLogin.OfPatroni(patroni, new("postgres"));
        File.WriteAllText(_files["passwords"], login.PassFileText);

        Assert.Equal(
            "host=/run/postgresql,db2 port=5432,5433 user=admin dbname=postgres sslrootcert=/srv/ca.crt passfile=/p",
            login.WithPassFile("/p").ConninfoOf([new("/run/postgresql", "5432"), new("db2", "5433")])
        );
        Assert.Equal(
            @"a:b\c",
            PassFile.Find(
                new()
                {
                    Host = "db2",
                    User = "admin",
                    PassFile = _files["passwords"],
                }
            )
        );
    }

    static WatchUnit UnitOf(string data) =>
        new(
            new(HaManagers.Repmgr, new RepmgrConfiguration("/srv/repmgr.conf"), data, new("postgres"), null),
            ["/usr/bin/primacy"]
        );

    PatroniConfiguration OpenPatroni(string section, Dictionary<string, string>? variables = null)
    {
        File.WriteAllText(_files["server.yml"], $"postgresql:\n  {section}\n");
        var process = new ManagerProcess(1, HaManagers.Patroni, [], null)
        {
            WorkingDirectory = "/srv",
            Variables = variables ?? [],
        };
        return PatroniConfiguration.Open(_files.Path, process);
    }
}
