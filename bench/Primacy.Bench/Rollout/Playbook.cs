using System.Text.RegularExpressions;
using Primacy.Lab;
using Primacy.Peers;
using Primacy.Peers.Stacks;

namespace Primacy.Bench.Rollout;

/// <summary>The user's Ansible project on the control host.</summary>
internal sealed partial class Playbook(Fleet fleet, string output)
{
    /// <summary>A part of every password and token.</summary>
    const string SecretMark = "s3cret";
    const string Project = "/shared/project";
    const string Variables = "group_vars/all/primacy.yml";

    int _runs;

    /// <summary>The user's lines of variables, with the two kinds in the inventory, but without the secrets.</summary>
    public static int VariableLines => File.ReadAllLines($"eng/rollout/project/{Variables}").Length + 2;

    public async Task CreateAsync(string package)
    {
        await CliWrap
            .Cli.Wrap("cp")
            .WithArguments(["-r", "eng/rollout/project/.", "deploy/ansible/.", $"{Fleet.Shared}/project"])
            .ExecuteAsync();
        File.Copy(package, $"{Fleet.Shared}/project/primacy.deb");
        var underRepmgr = fleet.Clusters.Where(one => one.Manager is PeerKind.Repmgr).Select(one => one.Name);
        await File.WriteAllLinesAsync(
            $"{Fleet.Shared}/project/inventory",
            [
                "[primacy]",
                Fleet.Watcher,
                .. fleet.Clusters.SelectMany(one =>
                    (string[])[$"[{one.Name}]", $"{one.Name}-[1:{one.Size}] primacy_cluster={one.Name}"]
                ),
                "[repmgr:children]",
                .. underRepmgr,
                "[repmgr:vars]",
                "primacy_manager=repmgr",
            ]
        );
        await RunAsync(
            $"""
            openssl rand -hex 16 >vault-password
            echo patroni-{SecretMark} >files/patroni.password
            echo admin-{SecretMark}-$(openssl rand -hex 16) >files/admin.token
            ansible-vault encrypt files/patroni.password files/admin.token
            """
        );
        await RenewSecretsAsync("first");
    }

    public static string PasswordOf(string generation) => $"{generation}-{SecretMark} $x'{{";

    /// <summary>Gives the roles new passwords, and the service's host a new certificate.</summary>
    public Task RenewSecretsAsync(string generation) =>
        RunAsync(
            $"""
            cat >group_vars/all/vault.yml <<'END'
            vault_postgres_password: postgres-{SecretMark}
            vault_primacy_password: !unsafe "{PasswordOf(generation)}"
            vault_repair_password: {generation}-repair-{SecretMark}
            END
            ansible-vault encrypt group_vars/all/vault.yml
            /shared/certificate watcher watcher files
            """
        );

    public Task SetModeAsync(string mode) => RunAsync($"sed -i 's/^primacy_mode:.*/primacy_mode: {mode}/' {Variables}");

    /// <summary>Runs the playbook three times, and requires that exactly these hosts change, once.</summary>
    public async Task ApplyAsync(string[] changing, string arguments = "")
    {
        Require(await PlayAsync($"{arguments} --check"), changing, "The check");
        var start = Timeline.Now;
        Require(await PlayAsync(arguments), changing, "The run");
        Console.WriteLine($"  the playbook took {Timeline.Now - start:0} s");
        Require(await PlayAsync(arguments), [], "The second run");
    }

    /// <summary>Returns the log of a run, with all that Ansible can show.</summary>
    public async Task<(int ExitCode, string Log)> PlayAsync(string arguments)
    {
        var result = await Fleet.TryAsync(
            Fleet.Control,
            $"cd {Project} && ansible-playbook primacy.yml -vvv --diff {arguments} </dev/null"
        );
        var file = Path.Combine(output, $"playbook-{++_runs}.log");
        await File.WriteAllTextAsync(file, result.Output);
        if (result.Output.Contains(SecretMark, StringComparison.Ordinal) || PrivateKey().IsMatch(result.Output))
            throw new LabException($"{file} contains a secret.");
        return (result.ExitCode, result.Output);
    }

    void Require((int ExitCode, string Log) run, string[] expected, string name)
    {
        if (run.ExitCode != 0)
            throw new LabException($"{name} failed; see playbook-{_runs}.log.");
        string[] changed = [.. ChangedHost().Matches(run.Log).Select(one => one.Groups["host"].Value)];
        if (!changed.ToHashSet().SetEquals(expected))
            throw new LabException(
                $"{name} changed [{string.Join(' ', changed)}] instead of [{string.Join(' ', expected)}]; "
                    + $"see playbook-{_runs}.log."
            );
    }

    Task<string> RunAsync(string command) => fleet.RunAsync(Fleet.Control, $"exec </dev/null; cd {Project}\n{command}");

    [GeneratedRegex(@"^(?<host>\S+) +: ok=\d+ +changed=[1-9]", RegexOptions.Multiline)]
    private static partial Regex ChangedHost();

    [GeneratedRegex("BEGIN [A-Z ]*PRIVATE KEY")]
    private static partial Regex PrivateKey();
}
