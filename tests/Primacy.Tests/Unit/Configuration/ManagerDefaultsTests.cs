using Primacy.Configuration;
using Primacy.Configuration.Yaml;
using Primacy.Evidence;
using Xunit;

namespace Primacy.Tests.Configuration;

public sealed class ManagerDefaultsTests
{
    const string Patroni = "patroni: {ca: ca.crt, cert: c.crt, key: c.key, username: patroni, passwordFile: pw}";

    readonly Problems _problems = new();

    [Theory]
    [InlineData("{patroni: [https://a:8008]}", "patroni")]
    [InlineData("{patroni: {urls: [https://a:8008], username: own, passwordFile: pw}}", "own")]
    public void Cluster_ThatListsPatroni_InheritsItsOtherKeys_AndNoOtherManager(string own, string user)
    {
        var managers = ManagersOf($"{{{Patroni}, repmgr: true}}", own);

        var expected = new PatroniOptions
        {
            Urls = [new Uri("https://a:8008")],
            Tls = new("/etc/p/ca.crt", "/etc/p/c.crt", "/etc/p/c.key"),
            Username = user,
            PasswordFile = "/etc/p/pw",
        };
        Assert.Equal(new ManagerOptions { Patroni = expected }, managers);
    }

    [Theory]
    [InlineData($"{{{Patroni}}}", "{repmgr: true}", "repmgr", false)]
    [InlineData($"{{{Patroni}}}", null, null, false)]
    [InlineData($"{{{Patroni}, repmgr: true, pcp: {{user: u}}}}", null, "repmgr", false)]
    [InlineData("{repmgr: {database: meta}}", "{repmgr: true}", "meta", false)]
    [InlineData("{repmgr: true}", "{repmgr: false}", null, false)]
    [InlineData("{repmgr: true}", "none", null, true)]
    [InlineData("none", null, null, true)]
    [InlineData("none", "{repmgr: true}", "repmgr", false)]
    public void Cluster_GetsTheManagersThatItLists_OrElseTheCompleteOnes(
        string defaults,
        string? own,
        string? database,
        bool isNone
    ) =>
        Assert.Equal(
            new ManagerOptions { Repmgr = database is null ? null : new(database), IsNone = isNone },
            ManagersOf(defaults, own)
        );

    [Fact]
    public void Cluster_WithItsOwnCertificate_InheritsNoKey() =>
        Assert.Equal(
            new("/etc/p/ca.crt", "/etc/p/own.pem"),
            ManagersOf($"{{{Patroni}}}", "{patroni: {urls: [https://a:8008], cert: own.pem}}").Patroni!.Tls
        );

    [Theory]
    [InlineData("patroni: {urls: [https://a:8008], username: own}")]
    [InlineData("pgpool: [host=pool], pcp: {user: own}")]
    public void Cluster_WithItsOwnUser_InheritsNoPassword(string own)
    {
        Read(
            $"defaults: {{managers: {{{Patroni}, pcp: {{user: u, passwordFile: pw}}}}}}\n"
                + $"clusters: [{{name: a, host: a, managers: {{{own}}}}}]"
        );

        Assert.Contains("'passwordFile'", Assert.Single(_problems.Errors).Message, StringComparison.Ordinal);
    }

    [Fact]
    public void Cluster_ThatListsPgpool_InheritsItsLogin() =>
        Assert.Equal("u", ManagersOf("{pcp: {user: u, passwordFile: pw}}", "{pgpool: [host=pool]}").Pcp?.User);

    [Fact]
    public void Errors_AreReportedOnceAtTheirLine_AlsoInUnusedDefaults()
    {
        Read(
            """
            defaults:
              managers:
                patroni: {username: me, colour: red}
                pcp: {port: 0}
            clusters:
              - {name: a, host: a, managers: {patroni: [a:8008]}}
              - {name: b, host: b, managers: {patroni: {passwordFile: pw}}}
            """
        );

        Assert.Equal(
            ["3 'username'", "3 unknown", "4 'port'", "6 the", "7 'urls'"],
            _problems.Errors.Select(one => $"{one.Line} {one.Message.Split(' ')[0]}")
        );
    }

    [Fact]
    public void DiscoveredClusters_InheritNoCredentialsOfAManager() =>
        Assert.Equal(
            ManagerOptions.None,
            Read($"defaults: {{managers: {{{Patroni}, repmgr: true}}}}\nkubernetes: true").Discovered!.Template.Managers
        );

    ManagerOptions ManagersOf(string defaults, string? own)
    {
        var key = own is null ? "" : $", managers: {own}";
        var options = Read($"defaults: {{managers: {defaults}}}\nclusters: [{{name: a, host: a{key}}}]");
        Assert.Empty(_problems.Errors);
        return options.Clusters[0].Managers;
    }

    WatchOptions Read(string yaml) =>
        new ConfigurationFileReader("/etc/p/primacy.yaml", TestEnvironment.Nothing, _problems)
            .Read(new StringReader(yaml))!
            .Options;
}
