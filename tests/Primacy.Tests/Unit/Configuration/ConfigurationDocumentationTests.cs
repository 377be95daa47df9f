using Primacy.Configuration;
using Primacy.Configuration.Libpq;
using Primacy.Configuration.Yaml;
using Primacy.Tests.Documentation;
using Primacy.Tests.Tidy;
using Xunit;

namespace Primacy.Tests.Configuration;

/// <summary>The manual documents all keys of the configuration, and no others.</summary>
public sealed class ConfigurationDocumentationTests
{
    const string KnownKeys = "Known keys: ";

    /// <summary>An unknown key in every mapping: the errors list the known ones.</summary>
    const string Unknown = """
        zz: 1
        defaults: { zz: 1, for: { zz: 1 } }
        notify: [{ zz: 1 }]
        kubernetes: { zz: 1 }
        leadership: { zz: 1 }
        exporter: { zz: 1, authModules: { a: { zz: 1, userpass: { zz: 1 } } } }
        web: { zz: 1, tokens: [{ zz: 1 }], proxy: { zz: 1 } }
        maintenance: [{ zz: 1 }]
        clusters:
          - zz: 1
            instances: [{ zz: 1 }]
            managers: { zz: 1, patroni: { zz: 1 }, repmgr: { zz: 1 }, pgAutoFailover: { zz: 1 } }
        """;

    static readonly string Page = ManualText.All;

    /// <summary>Sections of docs/reference/settings.md whose tables begin with keys.</summary>
    static readonly string[] KeySections =
    [
        "Top level",
        "Cluster",
        "Connection",
        "Times",
        "Managers",
        "Kubernetes",
        "Leadership",
        "Web",
        "Maintenance",
    ];

    const string UnknownWebKeys = """
        zz: 1
        tls_server_config: { zz: 1 }
        http_server_config: { zz: 1, headers: { zz: 1 } }
        rate_limit: { zz: 1 }
        """;

    /// <summary>Keys that are read only to reject them. The page lists them as unsupported.</summary>
    static readonly string[] Unsupported = ["curve_preferences", "prefer_server_cipher_suites"];

    [Fact]
    public void WebConfigurationKeys_AreDocumented()
    {
        var problems = new Problems();
        new WebFileReader("web.yaml", "/", problems).Read(new StringReader(UnknownWebKeys));

        var keys = Known(problems.Errors, mappings: 5);
        AssertDocumented(keys.Except(Unsupported));
        Assert.All(Unsupported, key => Assert.Contains($"`{key}", Page, StringComparison.Ordinal));
    }

    [Fact]
    public void ConfigurationKeys_AreDocumented() => AssertDocumented(Known(ErrorsOf(Unknown), mappings: 19));

    [Fact]
    public void KeysOfSplits_AreDocumented() => AssertDocumented(Known(ErrorsOf("splits: { zz: 1 }"), mappings: 1));

    static IEnumerable<string> Known(IReadOnlyList<ConfigurationError> errors, int mappings)
    {
        var lists = errors
            .Select(error => error.Message)
            .Where(message => message.Contains(KnownKeys, StringComparison.Ordinal))
            .Select(message => message[(message.IndexOf(KnownKeys, StringComparison.Ordinal) + KnownKeys.Length)..])
            .ToArray();

        Assert.Equal(mappings, lists.Length);
        return lists.SelectMany(list => list.TrimEnd('.').Split(", "));
    }

    [Fact]
    public void ConnectionParametersAndVariables_AreDocumented()
    {
        AssertDocumented(LibpqKeywords.All.Select(keyword => keyword.Name));
        AssertDocumented(LibpqKeywords.All.Select(keyword => keyword.Variable).OfType<string>());
    }

    [Fact]
    public void DocumentedKeys_Exist()
    {
        // Keys that are read only in some contexts, which the mappings above do not contain.
        string[] others = ["userKey", "passwordKey", "name", "pods", "cluster", "port", "role", "host"];
        var known = Known(ErrorsOf(Unknown), mappings: 19).Concat(others).ToHashSet();

        Repository.AssertNone(
            from section in KeySections
            from line in ManualText.Section("reference/settings", section).Split('\n')
            where line.StartsWith("| `", StringComparison.Ordinal)
            from key in line.Split('|')[1].Split('`').Where((_, index) => index % 2 == 1)
            where !known.Contains(key)
            select $"{section}: {key}"
        );
    }

    static IReadOnlyList<ConfigurationError> ErrorsOf(string yaml)
    {
        var problems = new Problems();
        new ConfigurationFileReader("primacy.yaml", TestEnvironment.Nothing, problems).Read(new StringReader(yaml));
        return problems.Errors;
    }

    static void AssertDocumented(IEnumerable<string> words) =>
        Repository.AssertNone(words.Distinct().Where(word => !Page.Contains($"`{word}`", StringComparison.Ordinal)));
}
