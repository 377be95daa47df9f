using Primacy.Lab.Binaries;
using Xunit;

namespace Primacy.Tests.Mechanisms;

/// <summary>
/// The PostgreSQL versions for tests of mechanisms: the oldest and the newest one. bench/mechanisms adds two more,
/// which takes twice as long.
/// </summary>
public static class MechanismVersions
{
    public static TheoryData<int?> Tested { get; } =
        NotificationTimes.IsReported ? [13, 15, 17, 19] : [PostgresSource.MajorMin, PostgresSource.MajorMax];

    /// <summary>Versions that Debian's Patroni 3.0.2 supports: up to 15, like its pg_basebackup.</summary>
    public static TheoryData<int> UnderPatroni { get; } =
        NotificationTimes.IsReported || PostgresVersions.AreAllWanted ? [13, 15] : [15];
}
