using CliWrap;
using CliWrap.Buffered;
using Primacy.Peers.Stacks;
using Xunit;

namespace Primacy.Tests.Hooks;

/// <summary>Root's shell on db1 of a stack, whose directory "units" stands for /etc/systemd/system.</summary>
internal static class HostShell
{
    /// <summary>Returns a command that runs another one in a terminal, and answers its questions.</summary>
    public static string InTerminal(string command, params string[] answers) =>
        $@"printf '%s\n' {string.Join(' ', answers)} | TERM=dumb script -qec '{command}' /dev/null";

    /// <summary>Runs commands on db1, with private mounts that hide the systemd of this machine.</summary>
    public static async Task<string> AsRootAsync(StackHosts hosts, string commands)
    {
        var script = $"""
            exec 2>&1
            mount --bind units /etc/systemd/system
            [ ! -d /run/systemd ] || mount -t tmpfs none /run/systemd
            {commands}
            """;
        var result = await CliWrap
            .Cli.Wrap("nsenter")
            .WithArguments([hosts.Entrance("db1"), hosts.IpcEntrance, "unshare", "--mount", "sh", "-ec", script])
            .WithWorkingDirectory(hosts.Home("db1"))
            .WithValidation(CommandResultValidation.None)
            .ExecuteBufferedAsync(hosts.Cancellation)
            .Task.WaitAsync(TimeSpan.FromSeconds(hosts.DeadlineSeconds), hosts.Cancellation);
        TestContext.Current.TestOutputHelper!.WriteLine(result.StandardOutput);
        Assert.True(result.IsSuccess, $"{commands}\n{result.StandardOutput}{result.StandardError}");
        return result.StandardOutput;
    }
}
