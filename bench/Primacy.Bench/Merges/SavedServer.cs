using CliWrap;
using CliWrap.Buffered;
using Primacy.Lab;
using Primacy.Lab.Servers;

namespace Primacy.Bench.Merges;

/// <summary>A copy of a primary and of the application's files, with which another lab can continue.</summary>
internal sealed class SavedServer(string directory)
{
    static readonly string[] Roles =
    [
        LabCluster.SuperuserRole,
        LabCluster.MonitorRole,
        LabCluster.ShopRole,
        ServerConfiguration.ReplicationRole,
    ];

    public bool Exists => Directory.Exists($"{directory}/files");

    /// <summary>The server keeps running, because the service would take a restart for another failure.</summary>
    public async Task SaveAsync(LabCluster lab, int number)
    {
        var server = lab.Instances[number - 1];
        var login =
            $"host={server.Host} port={server.RealPort} user={LabCluster.SuperuserRole} password={lab.Password}";
        await RunAsync("rm", "-rf", directory);
        await RunAsync(
            Path.Combine(lab.PostgresDirectory, "pg_basebackup"),
            ["--dbname", login, "--pgdata", $"{directory}/data", "--checkpoint=fast", "--no-sync", "--no-manifest"]
        );
        await RunAsync("chown", "-R", $"--reference={server.DataDirectory}", $"{directory}/data");
        await RunAsync("cp", "-a", ApplicationDriver.FilesIn(lab), $"{directory}/files");
    }

    /// <summary>Replaces one server of a new lab, and stops the others.</summary>
    public async Task RestoreAsync(LabCluster lab, int number)
    {
        var server = lab.Instances[number - 1];
        foreach (var one in lab.Instances)
            await lab.StopAsync(one.Number);
        await RunAsync("rm", "-rf", server.DataDirectory);
        await RunAsync("cp", "-a", $"{directory}/data", server.DataDirectory);
        await RunAsync("cp", "-a", $"{directory}/files", ApplicationDriver.FilesIn(lab));
        ServerConfiguration.Write(server, ServerAccount.Choose());
        await lab.StartAsync(number);
        foreach (var role in Roles)
            await lab.ExecuteAsync(number, $"ALTER ROLE {role} PASSWORD '{lab.Password}'");
    }

    public static async Task RunAsync(string program, params string[] arguments) =>
        await new Command(program).WithArguments(arguments).ExecuteBufferedAsync();
}
