using System.Net;
using Primacy.Bench.ScrapeCost;
using Primacy.Peers;
using Primacy.Postgres;

namespace Primacy.Bench.Scale;

/// <summary>
/// Clusters of three instances. The first 40 are three real servers under many addresses, the others are replayed. Of
/// the replayed instances, 1 % are down and 1 % take a second for each response.
/// </summary>
internal sealed class Fleet(ScrapedServers real) : IDisposable
{
    public const int RealInstances = 120;

    const int Members = ScrapedServers.ServersOfCluster;

    readonly ReplayServer[] _fast = Replay(real, TimeSpan.Zero);
    readonly ReplayServer[] _slow = Replay(real, TimeSpan.FromSeconds(1));
    readonly int _closedPort = FreePort.Take();

    /// <summary>Rounds a number of instances up to whole clusters.</summary>
    public static int RoundUp(int instances) => (instances + Members - 1) / Members * Members;

    public static int CountDown(int instances) => Enumerable.Range(0, instances).Count(IsDown);

    /// <summary>Returns the configuration of each cluster. Those with an instance that is down are named so.</summary>
    public IEnumerable<string> Configure(int instances) =>
        Enumerable
            .Range(0, instances)
            .Chunk(Members)
            .Select(members =>
                Configure(
                    $"{(members.Any(IsDown) ? "down" : "whole")}-{members[0] / Members}",
                    members[0] < RealInstances ? real.Password : ReplaySession.Password,
                    members.Select(AddressOf)
                )
            );

    public static string Configure(string name, string password, IEnumerable<(string Host, int Port)> members) =>
        $"  - name: {name}\n    password: '{password}'\n"
        + $"    instances: [{string.Join(", ", members.Select(member => $"'{member.Host}:{member.Port}'"))}]";

    /// <summary>Returns the configuration of a replayed cluster without a fault.</summary>
    public string ConfigureReplayed(string name, int cluster) =>
        Configure(name, ReplaySession.Password, _fast.Select(server => (ReplayedHost(cluster), server.Port)));

    public void Dispose() => Array.ForEach([.. _fast, .. _slow], server => server.Dispose());

    static bool IsDown(int instance) => instance >= RealInstances && instance % 100 == 25;

    (string Host, int Port) AddressOf(int instance)
    {
        if (instance < RealInstances)
            return real.Addresses[instance];
        var (cluster, member) = Math.DivRem(instance, Members);
        var port = IsDown(instance) ? _closedPort : (instance % 100 == 75 ? _slow : _fast)[member].Port;
        return (ReplayedHost(cluster), port);
    }

    static string ReplayedHost(int cluster)
    {
        var address = new IPAddress([127, 1, (byte)(cluster / 250), (byte)(1 + (cluster % 250))]);
        ReplaySession.SetPassword(address);
        return $"{address}";
    }

    static ReplayServer[] Replay(ScrapedServers real, TimeSpan delay) =>
        [
            .. from address in real.Addresses.Take(Members)
            let original = new ConnectionSettings
            {
                Host = address.Host,
                Port = address.Port,
                User = ScrapedServers.User,
                Password = real.Password,
                ApplicationName = "replay",
            }
            select new ReplayServer(original, delay),
        ];
}
