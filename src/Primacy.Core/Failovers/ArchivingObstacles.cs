using Primacy.Analysis;
using Primacy.Topology;

namespace Primacy.Failovers;

/// <summary>
/// Finds faults of WAL archiving. PostgreSQL does not know where a command writes to, so equal commands count as one
/// repository.
/// </summary>
internal static class ArchivingObstacles
{
    /// <summary>The start of the codes of these obstacles, which cause damage without a failover too.</summary>
    public const string Prefix = "archive-";

    public static IEnumerable<FailoverObstacle> Find(ClusterView view) =>
        view
            .Members.Select(member =>
                member.State switch
                {
                    { Role: ServerRole.Primary } => Shared(view, member) ?? Failing(member),
                    { Setup: { } } => OfStandby(view, member),
                    _ => null,
                }
            )
            .OfType<FailoverObstacle>();

    static FailoverObstacle? Shared(ClusterView view, Member primary) =>
        PrimariesWithSameCommand(view, primary) is [_, ..] others
            ? new(
                $"{Prefix}shared",
                primary.Id,
                $"{primary.Id} is a primary and archives with the same command as {HumanReadable.List(others)}: "
                    + "a restore from that repository may follow the wrong history.",
                "Stop the primary that is not kept, then take a full backup and check which timeline a restore follows."
            )
            : null;

    static FailoverObstacle? Failing(Member primary) =>
        ArchiverOf(primary) switch
        {
            { CommandHash: null } => new(
                $"{Prefix}failing",
                primary.Id,
                $"{primary.Id} has archive_mode set but no archive_command, so WAL accumulates.",
                "Set archive_command or archive_library."
            ),
            { FailingFile: { } file } => new(
                $"{Prefix}failing",
                primary.Id,
                $"{primary.Id} fails to archive {file}: WAL accumulates, and a failover would leave a gap in the archive.",
                "Correct archive_command; its error is in the server's log."
            ),
            { OverdueFile: { } file } => new(
                $"{Prefix}failing",
                primary.Id,
                $"{primary.Id} is late in archiving {file}: a failover would leave a gap in the archive.",
                "Read the server's log: archive_command may be missing, crash, hang or be too slow."
            ),
            _ => null,
        };

    static FailoverObstacle? OfStandby(ClusterView view, Member standby) =>
        ArchiverOf(standby) switch
        {
            // A shared archive works if the command accepts a file that it already has.
            { IsAlways: true } own
                when PrimariesWithSameCommand(view, standby) is [var first, ..] primaries
                    && (IsFailing(own) || IsFailing(ArchiverOf(view[first]!)!)) => new(
                $"{Prefix}on-standby",
                standby.Id,
                $"{standby.Id} is a standby and archives with the failing command of {HumanReadable.List(primaries)}.",
                "Set archive_mode = on instead of always, or give it a repository of its own."
            ),
            // A standby that does not follow cannot take over, and may fail to start after a restart.
            null
            or { CommandHash: null }
                when view.Primaries.Any(primary =>
                    ArchiverOf(primary)?.CommandHash is { } && ReplicationStatus.Of(view, primary, standby).IsFollowing
                ) => new(
                $"{Prefix}would-stop",
                standby.Id,
                $"Archiving would stop after a failover to {standby.Id}.",
                $"Set archive_mode = on and archive_command on {standby.Id}, and restart it."
            ),
            _ => null,
        };

    static InstanceId[] PrimariesWithSameCommand(ClusterView view, Member member) =>
        ArchiverOf(member)?.CommandHash is { } hash
            ?
            [
                .. view
                    .Primaries.Where(other => other.Id != member.Id && ArchiverOf(other)?.CommandHash == hash)
                    .Select(other => other.Id),
            ]
            : [];

    static bool IsFailing(Archiver archiver) => (archiver.FailingFile ?? archiver.OverdueFile) is { };

    static Archiver? ArchiverOf(Member member) => member.State?.Setup?.Archiver;
}
