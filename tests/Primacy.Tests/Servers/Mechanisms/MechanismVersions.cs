using Xunit;

namespace Primacy.Tests.Mechanisms;

/// <summary>The PostgreSQL versions for tests of mechanisms; bench/mechanisms takes every second one.</summary>
public static class MechanismVersions
{
    public static TheoryData<int?> Tested { get; } =
        NotificationTimes.IsReported ? [13, 15, 17, 19] : PostgresVersions.Newest;

    /// <summary>Versions that Debian's Patroni 3.0.2 supports: up to 15, like its pg_basebackup.</summary>
    public static TheoryData<int> UnderPatroni { get; } =
        NotificationTimes.IsReported ? [13, 15]
        : Repetitions.AreWanted ? [13, 14, 15]
        : [15];
}
