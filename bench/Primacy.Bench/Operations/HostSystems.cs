using System.Diagnostics;
using CliWrap;
using CliWrap.Buffered;
using Primacy.Lab;
using Primacy.Lab.Servers;
using Primacy.Peers;
using Primacy.Peers.Stacks;

namespace Primacy.Bench.Operations;

/// <summary>
/// Gives each host its own copy of a Debian system, in which root can install packages. The copies are overlays that
/// are mounted in a private namespace. The homes stay where <see cref="StackHosts"/> has them.
/// </summary>
internal sealed class HostSystems(StackHosts hosts, Timeline timeline) : IAsyncDisposable
{
    const string SearchPath = "/usr/local/bin:/usr/bin:/usr/sbin";

    /// <summary>Holds the exit code of a service that has ended without being stopped.</summary>
    const string ExitFile = "/run/primacy.exit";

    /// <summary>The arguments are the system, the directory of the stack, and the hosts.</summary>
    const string Mount = """
        system=$1 stack=$2
        shift 2
        for host; do
            mkdir -p "$stack/systems/$host" && cd "$stack/systems/$host" && mkdir changes work root
            mount -t overlay -o "lowerdir=$system,upperdir=changes,workdir=work" system root
            mount --bind /dev root/dev
            mount -t tmpfs memory root/dev/shm
            mount -t proc processes root/proc
            mkdir -p "root$stack"
            mount --bind "$stack" "root$stack"
        done
        echo ready
        read -r _
        """;

    /// <summary>
    /// Replaces systemd for Primacy's unit, without its sandbox. It does not restart the service, so that the judge
    /// notices a crash.
    /// </summary>
    const string ServiceControl = $"""
        #!/bin/sh
        id=$(cat /run/primacy.pid 2>/dev/null)
        runs() ( [ -e "/proc/$id/exe" ] )
        stop() (
            if runs; then
                kill "$id"
                until [ -s {ExitFile} ]; do sleep 0.1; done
                rm {ExitFile}
            fi
            rm -f /run/primacy.pid
        )
        start() (
            install -d -o primacy -g primacy -m 700 /var/lib/primacy
            cd / && umask 077
            setsid --fork sh -c '"$@"; echo $? >{ExitFile}' - \
                sh -c 'echo $$ >/run/primacy.pid; exec "$@"' - \
                setpriv --reuid=primacy --regid=primacy --clear-groups --no-new-privs \
                env -i HOME=/var/lib/primacy STATE_DIRECTORY=/var/lib/primacy PATH={SearchPath} \
                $(sed -n 's/^ExecStart=//p' /usr/lib/systemd/system/primacy.service) </dev/null >>/var/log/service 2>&1
        )
        case $1 in
        enable) start ;;
        disable) stop ;;
        reload) kill -HUP "$id" ;;
        try-restart) if runs; then stop && start; fi ;;
        esac

        """;

    Process? _mounts;

    string RootShell => Path.Combine(hosts.Root, "root-shell");

    /// <summary>Call it after the hosts exist, and before anything runs there.</summary>
    public async Task CreateAsync(string system)
    {
        _mounts = Process.Start(
            new ProcessStartInfo("unshare", ["--mount", "sh", "-ec", Mount, "mount", system, hosts.Root, .. hosts.All])
            {
                RedirectStandardInput = true,
                RedirectStandardOutput = true,
            }
        )!;
        if (await _mounts.StandardOutput.ReadLineAsync(hosts.Cancellation) is null)
            throw new LabException("Cannot mount the systems of the hosts.");
        var account = ServerAccount.Choose();
        WriteShell(RootShell, "env -i HOME=/root");
        WriteShell(hosts.RemoteShell, $"{string.Join(' ', account.Switched())} env -i HOME=\"$PWD\"");
        var names = string.Concat(hosts.All.Select(host => $"{hosts.Address(host)} {host}\n"));
        foreach (var host in hosts.All)
        {
            Write(host, "/etc/hosts", $"127.0.0.1 localhost\n{names}");
            Write(host, "/etc/resolv.conf", "");
            Write(host, "/usr/local/bin/systemctl", ServiceControl);
            // The user postgres gets the numbers of the owner of the homes, and precedes others with those numbers.
            await RunQuietlyAsync(
                host,
                $"""
                sed -i -e '1i postgres:x:{account.UserId}:{account.GroupId}::{hosts.Home(host)}:/bin/sh' \
                    -e /^postgres:/d /etc/passwd
                sed -i -e '1i postgres:x:{account.GroupId}:' -e /^postgres:/d /etc/group
                chmod 755 /usr/local/bin/systemctl
                ln -s /usr/local/bin/systemctl /usr/bin/systemctl -f
                mkdir -p /run/systemd/system /run/sshd
                ln -s "$PWD/service.log" /var/log/service
                """
            );
        }
    }

    /// <summary>Returns the path at which this process finds a file of a host.</summary>
    public string PathOf(string host, string path) => $"/proc/{_mounts?.Id}/root{hosts.Root}/systems/{host}/root{path}";

    /// <summary>Prints the exit code and the log of a host's service if it has ended unexpectedly.</summary>
    public void ReportExitOfService(string host)
    {
        var file = PathOf(host, ExitFile);
        if (!File.Exists(file))
            return;
        var log = hosts.Read(host, "service.log").Split('\n');
        Console.Error.WriteLine(WatchedProcess.DescribeExit("primacy", File.ReadAllText(file).Trim(), log));
    }

    public void Write(string host, string path, string content) => File.WriteAllText(PathOf(host, path), content);

    /// <summary>Runs a command as root in the home of a host, and returns its output; throws if it fails.</summary>
    public async Task<string> RootAsync(string host, string command) => (await TryRootAsync(host, command)).Require();

    /// <summary>The same as the user postgres.</summary>
    public async Task<string> PostgresAsync(string host, string command) =>
        (await TryPostgresAsync(host, command)).Require();

    public Task<ShellResult> TryRootAsync(string host, string command) => LogAsync(RootShell, $"{host}#", command);

    public Task<ShellResult> TryPostgresAsync(string host, string command) =>
        LogAsync(hosts.RemoteShell, $"{host}$", command);

    /// <summary>Runs a command as root, and leaves it out of the timeline.</summary>
    public async Task<string> RunQuietlyAsync(string host, string command) =>
        (await RunAsync(RootShell, host, command)).Require();

    public async ValueTask DisposeAsync()
    {
        if (_mounts is null)
            return;
        _mounts.StandardInput.Close();
        await _mounts.WaitForExitAsync(CancellationToken.None);
        _mounts.Dispose();
    }

    async Task<ShellResult> LogAsync(string shell, string prompt, string command)
    {
        timeline.Add(prompt, command);
        var result = await RunAsync(shell, prompt[..^1], command);
        if (result is not { ExitCode: 0, Output: "" })
            timeline.Add(
                prompt,
                $"exit code {result.ExitCode}\n{result.Output}".TrimEnd().ReplaceLineEndings("\n\t| ")
            );
        return result;
    }

    async Task<ShellResult> RunAsync(string shell, string host, string command)
    {
        var result = await CliWrap
            .Cli.Wrap("sh")
            .WithArguments([shell, host, $"exec 2>&1; set -e\n{command}"])
            .WithValidation(CommandResultValidation.None)
            .ExecuteBufferedAsync(hosts.Cancellation)
            .Task.WaitAsync(TimeSpan.FromSeconds(hosts.DeadlineSeconds), hosts.Cancellation);
        return new(host, command, result.ExitCode, result.StandardOutput + result.StandardError);
    }

    void WriteShell(string path, string user) =>
        File.WriteAllText(
            path,
            $"""
            host=$1
            shift
            cd "{hosts.Root}/$host" || exit 255
            [ -e down ] && echo "$host is down" >&2 && exit 255
            exec nsenter {hosts.Entrance("$host")} {hosts.IpcEntrance} --mount=/proc/{_mounts?.Id}/ns/mnt \
                chroot "{hosts.Root}/systems/$host/root" {user} PATH={SearchPath} env -C "$PWD" sh -c "$*"

            """
        );
}

internal sealed record ShellResult(string Host, string Command, int ExitCode, string Output)
{
    /// <summary>Returns the output of a command that has succeeded.</summary>
    public string Require() =>
        ExitCode == 0 ? Output : throw new LabException($"'{Command}' on {Host} exited with {ExitCode}:\n{Output}");
}
