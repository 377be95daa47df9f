using Primacy.Repair;
using Xunit;

namespace Primacy.Tests.Repair;

/// <summary>The dry runs that are derived from commands. Their words are separated by "¦".</summary>
public sealed class DryRunSyntaxTests
{
    [Theory]
    [InlineData("/opt/primacy¦rejoin¦-D¦/d¦--new-copy", "/opt/primacy¦rejoin¦--dry-run¦--new-copy¦-D¦/d")]
    [InlineData("primacy¦rejoin¦--no-copy", "primacy¦rejoin¦--dry-run¦--new-copy¦--ignore-room¦--no-copy")]
    [InlineData("dotnet¦/a/primacy.dll¦rejoin¦-D¦/d", "dotnet¦/a/primacy.dll¦rejoin¦--dry-run¦--new-copy¦-D¦/d")]
    [InlineData(
        "ssh¦-o¦BatchMode=yes¦-p22¦pg@db1¦primacy rejoin -D ~/d --primary 'host=db2 user=x'",
        "ssh¦-o¦BatchMode=yes¦-p22¦pg@db1¦primacy rejoin --dry-run --new-copy -D ~/d --primary 'host=db2 user=x'"
    )]
    [InlineData(
        "ssh¦db1¦sudo¦-iu¦postgres¦repmgr¦-f¦r.conf¦node¦rejoin¦-d¦'host=db2¦user=r'",
        "ssh¦db1¦sudo¦-iu¦postgres¦repmgr¦--dry-run¦-f¦r.conf¦node¦rejoin¦-d¦'host=db2 user=r'"
    )]
    [InlineData("env¦A=b c¦repmgr¦node¦rejoin¦-d", "env¦A=b c¦repmgr¦--dry-run¦node¦rejoin¦-d")]
    [InlineData("ssh¦db1¦bash -lc \"repmgr node rejoin\"", "ssh¦db1¦bash -lc 'repmgr --dry-run node rejoin'")]
    public void Derive_KnownCommand_AddsDryRun(string command, string expected) =>
        Assert.Equal(expected, string.Join('¦', DryRunSyntax.Derive(command.Split('¦')) ?? []));

    [Theory]
    [InlineData("rejoin.sh¦primacy¦rejoin¦-D¦/d")]
    [InlineData("ssh¦db1¦rejoin.sh¦primacy¦rejoin¦-D¦/d")]
    [InlineData("ssh¦primacy¦rejoin¦-D¦/d")]
    [InlineData("ssh¦-s¦db1¦repmgr node rejoin")]
    [InlineData("ssh¦db1")]
    [InlineData("ssh¦-o")]
    [InlineData("ssh¦db1¦repmgr¦node¦rejoin¦;¦reboot")]
    [InlineData("ssh¦db1¦repmgr node rejoin || rebuild")]
    [InlineData("ssh¦db1¦repmgr node rejoin\nrebuild")]
    [InlineData("ssh¦db1¦repmgr node rejoin -d \"$(stop)\"")]
    [InlineData("ssh¦db1¦repmgr node rejoin -d `stop`")]
    [InlineData("ssh¦db1¦repmgr node rejoin > log")]
    [InlineData("ssh¦db1¦repmgr node rejoin -d 'open")]
    [InlineData("ssh¦db1¦ssh db2 'repmgr node rejoin; rebuild'")]
    [InlineData("sh¦-c¦rebuild¦repmgr¦node¦rejoin")]
    [InlineData("sh¦-c¦repmgr node rejoin¦more")]
    [InlineData("sudo¦-u¦repmgr¦node¦rejoin")]
    [InlineData("env¦-S¦rebuild¦repmgr¦node¦rejoin")]
    [InlineData("repmgr¦-f¦node¦rejoin")]
    [InlineData("repmgr¦standby¦clone¦--force")]
    [InlineData("primacy¦rejoin¦false¦-D¦/d")]
    [InlineData("primacy¦rejoin¦-D¦/d¦--dry-run=false")]
    [InlineData("primacy¦lab¦rejoin¦-D¦/d")]
    public void Derive_NotProvablySafe_ReturnsNull(string command) =>
        Assert.Null(DryRunSyntax.Derive(command.Split('¦')));
}
