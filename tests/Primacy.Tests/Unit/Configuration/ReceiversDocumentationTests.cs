using Primacy.Configuration;
using Primacy.Configuration.Yaml;
using Primacy.Notifications;
using Primacy.Tests.Documentation;
using Primacy.Tests.Tidy;
using Xunit;

namespace Primacy.Tests.Configuration;

/// <summary>docs/reference/receivers.md documents all keys of all receivers.</summary>
public sealed class ReceiversDocumentationTests
{
    const string KnownKeys = "Known keys: ";

    static readonly string Page = ManualText.Pages["reference/receivers"];

    public static TheoryData<string> Kinds() => [.. ReceiverKinds.All.Select(kind => kind.Key)];

    [Theory]
    [MemberData(nameof(Kinds))]
    public void ReceiverKeys_AreDocumentedInTheirSection(string kind)
    {
        var section = ManualText.Section("reference/receivers", kind);
        if (ReceiverKinds.All.Single(one => one.Key == kind).UsesHttp)
            section += ManualText.Section("reference/receivers", "TLS");
        var keys = KeysOf(
            $$"""
            receivers: [{ name: r, {{kind}}: { zz: 1 } }]
            """
        );

        Assert.NotEmpty(keys);
        Repository.AssertNone(
            keys.Where(key => key != "timeout" && !section.Contains($"`{key}`", StringComparison.Ordinal))
        );
        Assert.Contains(
            "```yaml",
            Page[Page.IndexOf($"### {kind}", StringComparison.Ordinal)..],
            StringComparison.Ordinal
        );
    }

    [Theory]
    [InlineData("receivers: [{ zz: 1 }]")]
    [InlineData("receivers: [{ group: { zz: 1 } }]")]
    [InlineData("routes: [{ zz: 1 }]")]
    public void ListKeys_AreDocumented(string yaml) =>
        Repository.AssertNone(KeysOf(yaml).Where(key => !Page.Contains($"`{key}`", StringComparison.Ordinal)));

    [Fact]
    public void ReceiverKinds_HaveExample() =>
        Repository.AssertNone(
            ReceiverKinds
                .All.Select(kind => kind.Key)
                .Where(key => !Page.Contains($"    {key}:", StringComparison.Ordinal))
        );

    [Fact]
    public void OpsgenieExample_IsValidWithWarning()
    {
        var problems = Problems(Assert.Single(ManualText.Examples("reference/receivers", "opsgenie")));

        Assert.Empty(problems.Errors);
        Assert.Contains(
            "Opsgenie is turned off on",
            Assert.Single(problems.Warnings).Message,
            StringComparison.Ordinal
        );
    }

    static string[] KeysOf(string yaml) =>
        [
            .. Problems(yaml)
                .Errors.Select(error => error.Message)
                .Where(message => message.Contains("'zz'", StringComparison.Ordinal))
                .Select(message => message[(message.IndexOf(KnownKeys, StringComparison.Ordinal) + KnownKeys.Length)..])
                .SelectMany(list => list.TrimEnd('.').Split(", ")),
        ];

    static Problems Problems(string yaml)
    {
        var problems = new Problems();
        new ConfigurationFileReader("primacy.yaml", TestEnvironment.Nothing, problems).Read(new StringReader(yaml));
        return problems;
    }
}
