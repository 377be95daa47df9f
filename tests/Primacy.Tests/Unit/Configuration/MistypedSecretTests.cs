using Primacy.Configuration;
using Primacy.Configuration.Yaml;
using Xunit;

namespace Primacy.Tests.Configuration;

/// <summary>Wherever a file is mistyped, no message about it contains one of its secrets.</summary>
public sealed class MistypedSecretTests
{
    /// <summary>Each part of a secret contains this, and nothing else does.</summary>
    const string Mark = "zqx";

    static readonly string[] Files =
    [
        """
            heartbeat: { url: https://ping.example/SECRET, interval: 1m }
            notify: [{ webhook: https://u:SECRET@alerts.example/SECRET }]
            defaults: { sslmode: require, password: SECRET, timeout: 5s }
            receivers:
              - { name: chat, slack: https://hooks.example/SECRET, sendResolved: true }
              - { name: pd, pagerDuty: { routingKey: SECRET, timeout: 5s } }
              - { name: mail, email: { server: mail, password: SECRET, username: u, from: a@b.eu, to: c@d.eu } }
              - { name: api, http: { url: https://api.example/SECRET, headers: { X-Token: SECRET } } }
            clusters:
              - { name: a, host: db1, password: SECRET, user: primacy }
              - { name: b, connection: host=db2 sslmode=require password=SECRET port=5432 }
            """,
        """
            listen: 127.0.0.1:9432
            heartbeat: https://ping.example/SECRET
            receivers:
              - name: chat
                slack: https://hooks.example/SECRET
              - name: pd
                pagerDuty:
                  timeout: 5s
                  routingKey: SECRET
            clusters:
              - name: a
                host: db1,db2
                password: SECRET
              - name: b
                connection: postgresql://primacy:SECRET@db3,db4/shop?sslmode=require
              - name: c
                connection: "host=db5 password=SECRET connect_timeout=5"
              - name: d
                host: db6
                sslmode: verify-full
                sslrootcert: ca.crt
                password: "SECRET"
            exporter:
              authModules:
                one:
                  type: userpass
                  userpass: { username: u, password: SECRET }
            """,
    ];

    static readonly string[] Secrets =
    [
        "azqxa",
        .. ",|, | |:|: |=| bzqx=|@|/|?|#|&|'|\"|}|]|%|\\|,bzqx:|,$".Split('|').Select(sign => $"azqx{sign}zqxc"),
        .. "*&!%@{[|>".Select(sign => $"{sign}azqx"),
        "azqx,zqxc:",
        "12,a$zqx/zqxc",
        "12?zqx=zqxc",
    ];

    [Fact]
    public void Read_SecretWithAnySign_IsInNoMessage() =>
        AssertNoLeak(from file in Files from secret in Secrets from one in PlantEach(file, secret) select one);

    [Fact]
    public void Read_FileWithAnyOneTypo_ShowsNoSecret() =>
        AssertNoLeak(
            from file in Files
            let text = file.Replace("SECRET", Secrets[0], StringComparison.Ordinal)
            from one in Mistype(text)
            select one
        );

    /// <summary>Such a line continues the value above it, and so gets into the message about that value.</summary>
    [Fact]
    public void Read_IndentedLineWithoutASpaceAfterItsColon_ShowsNoSecret() =>
        AssertNoLeak(
            from file in Files
            let lines = file.Replace("SECRET", Secrets[0], StringComparison.Ordinal).Split('\n')
            from at in Enumerable.Range(1, lines.Length)
            from line in (string[])["password:azqxa", "password:12zqx", "webhook:https://a.example/zqx", "token azqxa"]
            select string.Join('\n', [.. lines[..at], $"            {line}", .. lines[at..]])
        );

    [Fact]
    public void Read_MisspeltKeyOrWrongValue_IsStillNamed()
    {
        var messages = Read("clusters: [{ name: a, host: db1, pasword: azqxa, colour: red, timeout: soon }]");

        Assert.All(
            ["'pasword'. Did you mean 'password'?", "'colour'", "got 'soon'"],
            text => Assert.Contains(text, messages, StringComparison.Ordinal)
        );
    }

    [Fact]
    public void Read_SettingThatTheAdviceRepeats_IsNotHidden()
    {
        var messages = Read("clusters: [{ name: a, instances: [db1], user: u, connection: sslmode=verify-full }]");

        Assert.Contains("sslrootcert=system and sslmode=verify-full", messages, StringComparison.Ordinal);
    }

    /// <summary>Plants the secret in one place at a time, because a syntax error hides later ones.</summary>
    static IEnumerable<string> PlantEach(string file, string secret)
    {
        var parts = file.Split("SECRET");
        return Enumerable
            .Range(1, parts.Length - 1)
            .Select(at => string.Join("plain", parts[..at]) + secret + string.Join("plain", parts[at..]));
    }

    /// <summary>Leaves out, replaces or doubles each sign, and leaves out each key.</summary>
    static IEnumerable<string> Mistype(string text)
    {
        for (var at = 0; at < text.Length; at++)
        {
            if (char.IsAsciiLetterOrDigit(text[at]) || text.AsSpan(at).StartsWith("  "))
                continue;
            foreach (var typed in (string[])["", " ", ",", ":", "=", $"{text[at]}{text[at]}"])
                yield return text[..at] + typed + text[(at + 1)..];
            if (text.AsSpan(at).StartsWith(": "))
                yield return text[..(text.LastIndexOfAny([' ', '\n'], at) + 1)] + text[(at + 2)..];
        }
    }

    static void AssertNoLeak(IEnumerable<string> files)
    {
        var leaks = files
            .SelectMany(file => Read(file).Split('\n'))
            .Where(message => message.Contains(Mark, StringComparison.OrdinalIgnoreCase))
            .Distinct();
        Assert.True(!leaks.Any(), string.Join('\n', leaks));
    }

    static string Read(string yaml)
    {
        var problems = new Problems();
        using var text = new StringReader(yaml);
        new ConfigurationFileReader("primacy.yaml", TestEnvironment.Nothing, problems).Read(text);
        return string.Join('\n', [.. problems.Errors, .. problems.Warnings, .. problems.Notes]);
    }
}
