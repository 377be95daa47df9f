using Primacy.Cli;
using Xunit;

namespace Primacy.Tests.Cli;

/// <summary><c>primacy init</c> ends with a command that starts the service in this installation.</summary>
public sealed class InitAdviceTests
{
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
