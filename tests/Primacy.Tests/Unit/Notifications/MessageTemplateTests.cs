using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Notifications;
using Primacy.Notifications.Messages;
using Primacy.Tests.Storage;
using Primacy.Tests.Tidy;
using Xunit;

namespace Primacy.Tests.Notifications;

/// <summary>Templates of users for titles and texts.</summary>
public sealed class MessageTemplateTests
{
    internal static MessageTemplates Example { get; } =
        new(
            Parsed("<!here> {status}: {cluster} has {verdict}"),
            Parsed(
                """
                {summary}

                Keep: {keep}, because {reason}
                {written}
                It lasted {lasted}, until {resolved}.
                Runbook: <https://wiki.example/split|split brain>, page: {link} {{not a place}}
                """
            )
        );

    static NotifierContext Context =>
        new("on-call", new Uri("https://primacy.example/"), TimeProvider.System) { Templates = Example };

    [Fact]
    public void Template_omits_lines_whose_placeholders_are_all_empty()
    {
        var (firing, over) = (Split(), Over(Split()));

        Golden.Verify(
            "own-words",
            $"{Words(TestIncidents.FiredEvent(firing))}\n{Words(TestIncidents.ResolvedEvent(over))}\n{Words(TestIncidents.FiredEvent(NoPrimary()))}"
        );
    }

    [Fact]
    public void Every_placeholder_has_a_value_for_a_resolved_split_and_is_documented()
    {
        var notice = IncidentMessage.Of(
            TestDeliveries.Of(TestIncidents.ResolvedEvent(Over(Split()))),
            new Uri("https://primacy.example/")
        );
        var page = File.ReadAllText(Path.Combine(Repository.Root, "docs/reference/receivers.md"));

        Assert.All(TemplatePlaceholders.All, one => Assert.NotEqual("", one.GetValue(notice)));
        Assert.Distinct(TemplatePlaceholders.All.Select(one => one.Name));
        Repository.AssertNone(
            TemplatePlaceholders
                .All.Where(one => !page.Contains($"`{{{one.Name}}}`", StringComparison.Ordinal))
                .Select(one => one.Name)
        );
    }

    [Theory]
    [InlineData("{clustr}", "contains the unknown placeholder {clustr}")]
    [InlineData("{ cluster }", "contains the unknown placeholder { cluster }")]
    [InlineData("{}", "contains the unknown placeholder {}")]
    [InlineData("a { b", "contains a '{' without '}'")]
    [InlineData("a } b", "contains a '}' without '{'")]
    [InlineData("{cluster", "contains a '{' without '}'")]
    [InlineData("{clu\nster}", "contains a '{' without '}'")]
    public void Invalid_template_is_rejected_with_its_error(string source, string fault)
    {
        Assert.False(MessageTemplate.TryParse(source, out _, out var found));
        Assert.StartsWith(fault, found.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("", "")]
    [InlineData("plain", "plain")]
    [InlineData("{{{cluster}}}", "{C}")]
    [InlineData("{{cluster}}", "{cluster}")]
    [InlineData("{cluster}{cluster}", "CC")]
    [InlineData("a\n\nb", "a\n\nb")]
    [InlineData("a {keep}\r\nb", "b")]
    [InlineData("a {keep}{cluster}", "a C")]
    public void Render_replaces_placeholders_and_unescapes_braces(string source, string filled)
    {
        Assert.True(MessageTemplate.TryParse(source, out var template, out _));
        Assert.Equal(filled, template.Fill(name => name == "cluster" ? "C" : ""));
    }

    [Fact]
    public void Server_name_stays_on_one_line_without_formatting()
    {
        const string Hostile = "<!channel>\u202e\nKeep: db9\u001b[2J{link}";
        var split = Split();
        var named = split with
        {
            Verdict = split.Verdict with
            {
                Summary = Hostile,
                Situation = null,
                Recommendation = new PrimaryRecommendation.Keep(new(Hostile), Hostile),
            },
        };

        var notice = IncidentMessage.Of(
            TestDeliveries.Of(TestIncidents.FiredEvent(named)),
            Context,
            value => value.Replace("<", "&lt;", StringComparison.Ordinal)
        );

        Assert.DoesNotContain("<!channel", notice.CustomText, StringComparison.Ordinal);
        Assert.DoesNotContain("\nKeep: db9", notice.CustomText, StringComparison.Ordinal);
        Assert.DoesNotContain(notice.CustomText!, c => c is '\u202e' or '\u001b');
        Assert.StartsWith("<!here> FIRING: orders", notice.Title, StringComparison.Ordinal);
        Assert.Contains("{link}", notice.CustomText, StringComparison.Ordinal);
    }

    static string Words(IncidentEvent happened)
    {
        var notice = IncidentMessage.Of(TestDeliveries.Of(happened), Context);
        return $"{notice.Title}\n\n{notice.Text}";
    }

    static MessageTemplate Parsed(string source) =>
        MessageTemplate.TryParse(source, out var template, out var fault)
            ? template
            : throw new FormatException(fault.Message);

    static Incident Split() => Proofs.Split().Incidents.Single(i => i.Code is VerdictCode.MultiplePrimaries);

    static Incident Over(Incident split) =>
        split with
        {
            Phase = IncidentPhase.Resolved,
            ResolvedAt = split.Since.AddMinutes(7),
        };

    static Incident NoPrimary() =>
        Split() with
        {
            Verdict = new Verdict { Code = VerdictCode.NoPrimary, Summary = "No member accepts writes." },
        };
}
