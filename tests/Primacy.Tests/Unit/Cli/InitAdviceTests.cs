using Primacy.Cli;
using Primacy.Repair;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Cli;

/// <summary><c>primacy init</c> ends with a command that starts the service in this installation.</summary>
public sealed class InitAdviceTests
{
    [Theory]
    [InlineData(null, null, "start")]
    [InlineData("rewind", null, "primacy hooks install; start")]
    [InlineData("rewind", "Primacy's role may not see it.", "start")]
    [InlineData("catch-up", null, "start")]
    public void NextSteps_InstallTheHook_OnlyIfThatIsTheRemedy(string? hook, string? obstacle, string expected)
    {
        List<HookFault> faults = hook is null ? [] : [new(hook, [new("db1")], obstacle, ClusterPlatform.Patroni, "c")];

        var steps = InitCommand.ListNextSteps(faults, hasOtherGaps: false, "start", isRepeated: false);

        Assert.Equal(expected, string.Join("; ", steps.Select(step => step.Command)));
        Assert.Equal(hook is null, steps[0].Title.StartsWith("Nothing is missing", StringComparison.Ordinal));
    }

    [Fact]
    public void NextSteps_BesideAnotherGap_CallTheClusterPartlyProtected()
    {
        var steps = InitCommand.ListNextSteps([], hasOtherGaps: true, "start", isRepeated: false);

        Assert.Contains("only partly protected", Assert.Single(steps).Title, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("/etc/primacy/primacy.yaml", "usr/bin", "systemctl enable --now primacy")]
    [InlineData("/etc/primacy/primacy.yaml", "checkout/bin", "primacy watch -c /etc/primacy/primacy.yaml")]
    [InlineData("/srv/my files/primacy.yaml", "usr/bin", "primacy watch -c '/srv/my files/primacy.yaml'")]
    public void StartCommand_NamesSystemd_OnlyIfAUnitReadsTheFile(string file, string programs, string expected)
    {
        using var root = new TemporaryDirectory();
        Directory.CreateDirectory(root[programs]);
        Directory.CreateDirectory(root["usr/lib/systemd/system"]);
        File.WriteAllText(root["usr/lib/systemd/system/primacy.service"], "");

        Assert.Equal(expected, InitCommand.StartCommandOf(file, root[programs]));
    }
}
