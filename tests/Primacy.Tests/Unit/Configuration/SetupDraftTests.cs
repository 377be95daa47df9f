using Primacy.Configuration.Setup;
using Primacy.Repair;
using Xunit;

namespace Primacy.Tests.Configuration;

public sealed class SetupDraftTests
{
    const string Two = "clusters:\n- { name: a, host: db1 }\n- { name: b, host: db2, repair: observe }\n";

    static SetupChoices Nothing => new("a", null, null, null, null, null);

    [Theory]
    [InlineData("clusters: [{ name: a, host: db1 }]")]
    [InlineData("splits: { exportRows: false }\nclusters: [{ name: a, host: db1, repair: observe }]")]
    [InlineData("splits:\n  exportRows: false\n  maxMiB: 99\nclusters: [{ name: a, host: db1, repair: observe }]")]
    [InlineData("clusters:\n- name: a\n  host: db1\n  repair:\n    mode: 'observe'\nsplits:\n  exportRows: false\n")]
    [InlineData("splits: { exportRows: false }\n" + Two)]
    public void Apply_Protect_TurnsOnSavingAndTheGap_ForThatClusterOnly(string text)
    {
        var draft = new SetupDraft("/primacy.yaml", $"# mine\n{text}", TestEnvironment.Nothing);

        draft.Apply(Nothing with { Mode = "protect" });

        Assert.StartsWith("# mine\n", draft.Text, StringComparison.Ordinal);
        Assert.Equal((RepairMode.Protect, "primacy_repair"), (draft["a"].Repair, draft["a"].RepairLogin?.User));
        Assert.True(draft["a"].RepairOptions.FitsGapToUse && draft.Options.Splits.PolicyOf(draft["a"]).SavesRows);
        Assert.All(draft.Options.Clusters.Skip(1), one => Assert.True(draft.Options.Splits.PolicyOf(one).IsReadOnly));
    }

    [Fact]
    public void Apply_Observe_EndsTheReadingOfRows_ForThatClusterOnly()
    {
        const string Text = """
            splits: { exportRows: true }
            clusters:
            - { name: a, host: db1, repair: protect }
            - { name: b, host: db2, repair: propose }
            """;
        var draft = new SetupDraft("/primacy.yaml", Text, TestEnvironment.Nothing);

        draft.Apply(Nothing with { Mode = "observe" });

        Assert.True(draft.Options.Splits.PolicyOf(draft["a"]).IsReadOnly);
        Assert.True(draft.Options.Splits.PolicyOf(draft["b"]).SavesRows);
    }

    [Fact]
    public void Draft_FileWithoutAPassword_DoesNotTakeThatOfTheSuperuser()
    {
        var draft = new SetupDraft("/primacy.yaml", Two, TestEnvironment.With(("PGPASSWORD", "of postgres")));

        Assert.Null(draft["a"].Instances[0].Connection.Password);
    }

    [Fact]
    public void Apply_OptionThatCannotBeApplied_SaysWhatToEdit()
    {
        const string Shared =
            "clusters:\n- { name: a, host: db1, repair: &r { mode: observe } }\n- { name: b, host: db2, repair: *r }";

        AssertRefusal("other clusters", Two, Nothing with { ReadsRows = true });
        AssertRefusal(
            "--rows yes",
            "splits: { exportRows: true }\n" + Two.Replace("db1", "db1, repair: protect", StringComparison.Ordinal),
            Nothing with
            {
                Mode = "observe",
            }
        );
        AssertRefusal("'receivers'", Two, Nothing with { Webhook = new("https://alerts.invalid/") });
        AssertRefusal("Set 'mode: protect'", Shared, Nothing with { Mode = "protect" });

        static void AssertRefusal(string advice, string text, SetupChoices choices)
        {
            var draft = new SetupDraft("/primacy.yaml", text, TestEnvironment.Nothing);
            var refusal = Assert.Throws<SetupException>(() => draft.Apply(choices));
            Assert.Contains(advice, refusal.Message, StringComparison.Ordinal);
        }
    }

    /// <summary>The part between the bars is the one that is added.</summary>
    [Theory]
    [InlineData("clusters:\n- name: a\n\n# note\n  host: db1\n|- name: n\n  host: h\n|\n# web\nlisten: none\n")]
    [InlineData("clusters:\r\n  - name: a\r\n    # end|\r\n  - name: n\r\n    host: h|")]
    public void AddCluster_KeepsTheRestOfTheFile(string marked)
    {
        var parts = marked.Split('|');

        Assert.Equal(string.Concat(parts), ConfigurationText.AddCluster(parts[0] + parts[2], "- name: n\n  host: h"));
    }
}
