using System.Text.Json;
using Primacy.Evidence;
using Xunit;

namespace Primacy.Tests.Evidence;

/// <summary>The shared settings of Patroni that keep the rewind hook from saving commits.</summary>
public sealed class PatroniSettingsTests
{
    [Theory]
    [InlineData("null", "")]
    [InlineData("{}", "")]
    [InlineData("""{"use_pg_rewind": "on", "remove_data_directory_on_rewind_failure": false}""", "")]
    [InlineData("""{"use_pg_rewind": false}""", "use_pg_rewind=true")]
    [InlineData(
        """{"remove_data_directory_on_rewind_failure": true}""",
        "remove_data_directory_on_rewind_failure=false"
    )]
    public void Rules_NameEachSettingToCorrect(string section, string expected)
    {
        var values = JsonSerializer.Deserialize($$"""{"postgresql": {{section}} }""", PatroniJson.Default.Settings);

        Assert.Equal(expected, string.Join(' ', new PatroniSettings(values).Rules.RewindCorrections));
    }

    [Theory]
    [InlineData("true", "remove_data_directory_on_diverged_timelines")]
    [InlineData("false", "")]
    [InlineData("null", "")]
    public void Removal_IsNeedless_OnlyBesideRewinds(string rewinds, string expected)
    {
        var values = JsonSerializer.Deserialize(
            $$"""{"postgresql": {"use_pg_rewind": {{rewinds}}, "remove_data_directory_on_diverged_timelines": true} }""",
            PatroniJson.Default.Settings
        );

        Assert.Equal(expected, string.Join(' ', new PatroniSettings(values).NeedlessRemovals));
    }
}
