using Primacy.Peers;
using Xunit;

namespace Primacy.Tests.Evidence;

/// <summary>Helpers for tests with real managers.</summary>
static class ManagerLabs
{
    public static TimeSpan Timeout { get; } = TimeSpan.FromSeconds(5);

    public static bool AreMissing(PeerKind kind) => PeerPrograms.MissingFor(kind).Count > 0;

    public static void SkipIfMissing(PeerKind kind) =>
        Assert.SkipWhen(
            AreMissing(kind),
            $"not installed (Debian): {string.Join(", ", PeerPrograms.MissingFor(kind))}; ./test --all installs it for root"
        );
}
