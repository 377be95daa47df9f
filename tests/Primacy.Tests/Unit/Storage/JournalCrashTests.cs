using System.Globalization;
using Primacy.Incidents;
using Primacy.Monitoring;
using Primacy.Storage;
using Primacy.Tests.Notifications;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Storage;

[Trait("Category", "Slow")]
public sealed class JournalCrashTests : IDisposable
{
    const int Rounds = 4;

    readonly TemporaryDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task Confirmed_appends_survive_kill_9()
    {
        var acknowledged = -1;
        for (var round = 0; round < Rounds; round++)
        {
            acknowledged = await RunAndKill(acknowledged, appends: 20 + round * 7);
            // // Opening checks the whole file and locks the directory, whose lock ended with the killed process.
            using var journal = SqliteJournal.Open(_directory.Path, TimeProvider.System);
            var numbers = journal.Incidents(includeResolved: true, int.MaxValue).Count;
            Assert.InRange(numbers, acknowledged + 1, acknowledged + 2);
            Assert.Equal(numbers, journal.Deliveries.Pending(JournalWriterProcess.Receiver).Count);
            Assert.Equal([TestIncidents.Firing("c", numbers - 1).Key], journal.Load("c").Incidents.Select(i => i.Key));
            // // The cluster view is stored in the same transaction as the incident.
            Assert.Equal(journal.Load("c").Incidents[0].Since, journal.ViewAt("c", DateTimeOffset.MaxValue).Last);
            acknowledged = numbers - 1;
        }
    }

    /// <summary>Returns the number of the last append that the child process confirmed before it was killed.</summary>
    async Task<int> RunAndKill(int last, int appends)
    {
        using var child = ChildProcess.Start(nameof(JournalWriterProcess), _directory.Path);
        try
        {
            using var deadline = CancellationTokenSource.CreateLinkedTokenSource(TestContext.Current.CancellationToken);
            deadline.CancelAfter(TimeSpan.FromSeconds(60));
            for (var lines = 0; lines < appends; lines++)
                last = Number(await child.StandardOutput.ReadLineAsync(deadline.Token)) ?? last;
        }
        finally
        {
            child.Kill();
        }
        // // Lines printed before the kill count too; the last one may be incomplete.
        var rest = await child.StandardOutput.ReadToEndAsync(TestContext.Current.CancellationToken);
        await child.WaitForExitAsync(TestContext.Current.CancellationToken);
        return rest.Split('\n')[..^1].Select(Number).LastOrDefault() ?? last;
    }

    static int? Number(string? line) =>
        int.TryParse(line, CultureInfo.InvariantCulture, out var number)
            ? number
            : throw new InvalidOperationException($"The child process printed '{line}'");
}

/// <summary>
/// The child process that is killed: appends one event after the other and prints each number once it is durable.
/// </summary>
static class JournalWriterProcess
{
    public const string Receiver = "https://hook";

    public static void Run(string directory)
    {
        try
        {
            using var journal = SqliteJournal.Open(directory, TimeProvider.System);
            journal.Routing = TestRouting.All(Receiver);
            for (var number = journal.Incidents(includeResolved: true, int.MaxValue).Count; ; number++)
            {
                // // With the current time, because the journal deletes old incidents.
                var now = TimeProvider.System.GetUtcNow();
                var incident = TestIncidents.Firing("c", number) with { Since = now, FiredAt = now, LastSeen = now };
                var view = Snapshots.Healthy("c", now).View;
                journal.Append("c", LastKnownCluster.Empty, [incident], [TestIncidents.FiredEvent(incident)], view);
                Console.WriteLine(number.ToString(CultureInfo.InvariantCulture));
            }
        }
        catch (JournalException fault)
        {
            Console.WriteLine(fault.Message);
        }
    }
}
