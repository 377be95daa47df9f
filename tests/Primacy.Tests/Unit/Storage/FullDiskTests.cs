using Primacy.Incidents;
using Primacy.Monitoring;
using Primacy.Notifications.Muting;
using Primacy.Repair;
using Primacy.Storage;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Storage;

public sealed class FullDiskTests
{
    [Fact]
    public async Task Full_disk_is_reported_and_the_journal_continues_when_space_is_freed()
    {
        var output = await RunOnSmallDiskAsync(nameof(FullDiskProcess), "768k");

        Assert.Equal(
            """
            The disk with the journal /mnt/primacy.db is full. Free some space; Primacy then continues.
            After a restart: The disk with the journal /mnt/primacy.db is full. Free some space; Primacy then continues.
            continues

            """,
            output
        );
    }

    [Fact]
    public async Task Decisions_OnADiskThatKeepsFillingUp_UseTheReserve_WhichIsThenRenewed()
    {
        var output = await RunOnSmallDiskAsync(nameof(DiskReserveProcess), "16m");

        var counts = output.Split(' ').Select(int.Parse).ToArray();
        var (first, afterRenewal, stored) = (counts[0], counts[1], counts[2]);
        Assert.InRange(first, 50, 500);
        Assert.InRange(afterRenewal, 50, 500);
        Assert.Equal(first + afterRenewal, stored);
    }

    static async Task<string> RunOnSmallDiskAsync(string process, string size)
    {
        // A small tmpfs in a mount namespace that ends with the child process.
        var mounted = $"mount -t tmpfs -o size={size} none /mnt && exec \"$0\" \"$@\"";
        using var child = ChildProcess.Start(process, "/mnt", "unshare", "-rm", "sh", "-c", mounted);
        var output = await child.StandardOutput.ReadToEndAsync(TestContext.Current.CancellationToken);
        var errors = await child.StandardError.ReadToEndAsync(TestContext.Current.CancellationToken);
        await child.WaitForExitAsync(TestContext.Current.CancellationToken);
        Assert.SkipWhen(
            errors.Contains("unshare", StringComparison.Ordinal) || errors.Contains("mount:", StringComparison.Ordinal),
            $"this machine does not allow mount namespaces: {errors}"
        );

        Assert.Equal("", errors);
        return output;
    }
}

/// <summary>
/// The child process: appends until its disk is full, opens the journal again, frees space and continues. Prints the
/// journal's errors.
/// </summary>
static class FullDiskProcess
{
    public static void Run(string directory)
    {
        var ballast = Path.Combine(directory, "ballast");
        using (var journal = SqliteJournal.Open(directory, TimeProvider.System))
        {
            File.WriteAllBytes(ballast, new byte[256 * 1024]);
            Console.WriteLine(AppendUntilFull(journal));
        }
        // Closing the journal has deleted the files beside it.
        Fill(Path.Combine(directory, "more"));
        using var reopened = SqliteJournal.Open(directory, TimeProvider.System);
        Console.WriteLine($"After a restart: {AppendUntilFull(reopened)}");
        var before = reopened.Load("c").Incidents[0];
        File.Delete(ballast);
        reopened.Append("c", LastKnownCluster.Empty, [], [TestIncidents.ResolvedEvent(TestIncidents.Resolved(before))]);
        Console.WriteLine(reopened.Load("c").Incidents.Count == 0 ? "continues" : "lost acknowledged data");
    }

    public static string AppendUntilFull(SqliteJournal journal)
    {
        try
        {
            for (var number = 0; ; number++)
            {
                var incident = TestIncidents.Firing("c", number);
                journal.Append("c", LastKnownCluster.Empty, [incident], [TestIncidents.FiredEvent(incident)]);
            }
        }
        catch (JournalException fault)
        {
            return fault.Message;
        }
    }

    public static void Fill(string path)
    {
        try
        {
            using var file = new FileStream(path, FileMode.Create, FileAccess.Write, FileShare.None, bufferSize: 0);
            while (true)
                file.Write(new byte[4096]);
        }
        catch (IOException)
        {
            // The disk is full.
        }
    }
}

/// <summary>
/// The child process: writes decisions on a full disk, frees it, and does so again after a start on the full disk.
/// Prints the numbers of accepted and of stored decisions.
/// </summary>
static class DiskReserveProcess
{
    public static void Run(string directory)
    {
        using (var journal = SqliteJournal.Open(directory, TimeProvider.System))
        {
            journal.Append("c", LastKnownCluster.Empty, [], []);
            Console.Write($"{DecideUntilFull(journal, directory)} ");
            Array.ForEach(Directory.GetFiles(directory, "filler*"), File.Delete);
            journal.Append("c", LastKnownCluster.Empty, [], []);
        }
        FullDiskProcess.Fill(Path.Combine(directory, "filler"));
        using var reopened = SqliteJournal.Open(directory, TimeProvider.System);
        Console.Write($"{DecideUntilFull(reopened, directory)} {reopened.Mutes.ReadAudit(null, 1000).Count}");
    }

    static int DecideUntilFull(SqliteJournal journal, string directory)
    {
        var entry = new AuditEntry(
            TimeProvider.System.GetUtcNow(),
            RepairRun.Automation,
            "repair.fence",
            "c",
            "Fencing a."
        );
        FullDiskProcess.Fill(Path.Combine(directory, "filler-first"));
        FullDiskProcess.AppendUntilFull(journal);
        Assert.Equal(ReserveState.InUse, journal.Repairs.Reserve);
        for (var count = 0; ; count++)
        {
            FullDiskProcess.Fill(Path.Combine(directory, $"filler-{count}"));
            try
            {
                journal.Repairs.Save(entry, instructions: null);
            }
            catch (JournalException)
            {
                FullDiskProcess.AppendUntilFull(journal);
                Assert.Equal(ReserveState.Spent, journal.Repairs.Reserve);
                return count;
            }
        }
    }
}
