using Primacy.Evidence;
using Primacy.Monitoring;
using Primacy.Postgres;
using Primacy.Topology;

namespace Primacy.Guarding;

/// <summary>
/// <c>primacy guard --watch</c>: runs a <see cref="GuardSession"/> whenever the server of this host runs. Its end
/// leaves a hold in place, because the host may be shutting down within a partition.
/// </summary>
/// <param name="members">The members. The local Patroni is their only manager, if there is one.</param>
internal sealed class GuardWatch(ClusterOptions members, GuardFiles files, GuardLog log, TimeProvider time)
{
    /// <summary>Returns the members with a name for their sessions that is not that of the service.</summary>
    public static ClusterOptions Prepare(ClusterOptions cluster, PatroniOptions? patroni) =>
        cluster with
        {
            Instances =
            [
                .. cluster.Instances.Select(one =>
                    one with
                    {
                        Connection = one.Connection with { ApplicationName = SessionQueries.GuardName },
                    }
                ),
            ],
            Managers = new() { Patroni = patroni },
        };

    public async Task RunAsync(CancellationToken cancellation)
    {
        while (true)
        {
            try
            {
                if (files.ReadyLockFile is { } lockFile)
                {
                    await using var server = await GuardedServer.OpenAsync(members, lockFile, time, cancellation);
                    await using var session = new GuardSession(server, members, files, log, time);
                    await session.RunAsync(cancellation);
                }
            }
            catch (Exception fault) when (fault is GuardException || ConnectionErrors.IsExpected(fault))
            {
                cancellation.ThrowIfCancellationRequested();
                if (fault is GuardException)
                    log.Fails(fault.Message);
                else if (
                    ProbeFailureClassifier.Classify(fault, "it did not respond in time") is var failed
                    && !IsStop(failed.Failure)
                )
                    log.Fails($"the server {failed.Failure.Sentence}: {failed.Detail}");
            }
            await Task.Delay(GuardState.Interval, time, cancellation);
        }
    }

    static bool IsStop(ProbeFailure failure) => failure.IsDown || failure is ProbeFailure.Disconnected;
}
