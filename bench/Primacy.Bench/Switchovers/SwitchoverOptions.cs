using Primacy.Peers;

namespace Primacy.Bench.Switchovers;

/// <summary>Options of <c>bench/switchovers</c>.</summary>
/// <param name="Rounds">Number of switchovers per manager.</param>
/// <param name="Kinds">The HA managers.</param>
internal sealed record SwitchoverOptions(int Rounds, IReadOnlyList<PeerKind> Kinds)
{
    static readonly PeerKind[] All = [PeerKind.Patroni, PeerKind.Repmgr, PeerKind.ByHand];

    public static SwitchoverOptions Read(BenchSettings settings) =>
        new(settings.Number("--rounds", 50), settings.Choices("--manager", "patroni,repmgr,by-hand", All));

    public static string NameOf(PeerKind kind) =>
        kind switch
        {
            PeerKind.ByHand => "by-hand",
            PeerKind.Patroni => "patroni",
            PeerKind.Repmgr => "repmgr",
            _ => "pgpool",
        };
}
