using Microsoft.Data.Sqlite;
using Primacy.Configuration;
using Primacy.Hosting;
using Primacy.Monitoring;
using Primacy.Storage;
using Primacy.Tests.Configuration;
using Primacy.Tests.Notifications;
using Xunit;

namespace Primacy.Tests.Hosting;

/// <summary>Tests that a configuration change during a journal failure does not lose the state of a cluster.</summary>
public sealed class ReloadDuringJournalFailureTests : IDisposable
{
    readonly TemporaryDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task An_incident_keeps_its_key_when_the_configuration_changes_while_the_journal_is_read_only()
    {
        await using var receiver = await RecordingReceiver.Start();
        SqliteJournal.Open(_directory["state"], TimeProvider.System).Dispose();
        Execute("CREATE TRIGGER full BEFORE INSERT ON cluster BEGIN SELECT RAISE(FAIL, 'The disk is full.'); END");
        await using var host = await StartAsync(receiver);
        await Eventually.Holds(() => receiver.Received.Count > 0, "the incident is notified from memory");
        var notified = await FiringAsync(host, port: 1);
        Assert.NotNull(notified.JournalError);

        host.Apply(Options(port: 2, receiver));
        var changed = await FiringAsync(host, port: 2);

        Assert.Equal(notified.Incidents[0].Key, changed.Incidents[0].Key);
        Execute("DROP TRIGGER full");
        await Eventually.Holds(() => Newest(host)?.JournalError is null, "the journal can be written again");
        Assert.Equal(1L, Execute("SELECT count(*) FROM incident"));
        Assert.Equal(1L, Execute("SELECT count(*) FROM event WHERE kind = 'Fired'"));
        Assert.Single(receiver.Received.Distinct());
        await host.StopAsync();
    }

    [Fact]
    public async Task A_configuration_change_is_applied_while_the_journal_cannot_be_read()
    {
        await using var receiver = await RecordingReceiver.Start();
        await using var host = await StartAsync(receiver);
        var before = await FiringAsync(host, port: 1);
        Execute("ALTER TABLE remembered RENAME TO unreadable");

        host.Apply(Options(port: 2, receiver));
        var changed = await FiringAsync(host, port: 2);

        Assert.Equal(before.Incidents[0].Key, changed.Incidents[0].Key);
        Execute("ALTER TABLE unreadable RENAME TO remembered");
        await Eventually.Holds(() => Newest(host)?.JournalError is null, "the journal works again");
        Assert.Equal(1L, Execute("SELECT count(*) FROM incident"));
        await host.StopAsync();
    }

    static ClusterSnapshot? Newest(WatchHost host) => host.Feed.Newest.GetValueOrDefault("north");

    /// <summary>Waits for the first snapshot with an incident from the watcher of the given port.</summary>
    static async Task<ClusterSnapshot> FiringAsync(WatchHost host, int port)
    {
        ClusterSnapshot? found = null;
        await Eventually.Holds(
            () =>
            {
                found = Newest(host);
                return found is { Incidents.Count: > 0 } && found.View.Members[0].Instance.Port == port;
            },
            $"the incident fires at port {port}"
        );
        return found!;
    }

    object? Execute(string sql)
    {
        using var connection = new SqliteConnection($"Data Source={_directory["state"]}/primacy.db;Pooling=False");
        connection.Open();
        using var command = connection.CreateCommand();
        command.CommandText = sql;
        return command.ExecuteScalar();
    }

    Task<WatchHost> StartAsync(RecordingReceiver receiver) => TestService.StartAsync(Options(port: 1, receiver));

    /// <summary>Configures a cluster with a single, unreachable server.</summary>
    WatchOptions Options(int port, RecordingReceiver receiver)
    {
        File.WriteAllText(
            _directory["primacy.yaml"],
            $$"""
            listen: 127.0.0.1:0
            state: state
            notify: [{ webhook: {{receiver.Url}} }]
            clusters:
              - name: north
                host: 127.0.0.1
                port: {{port}}
                interval: 100ms
                for: { no-primary: 0, blind: 24h }
            """
        );
        var source = new ConfigurationSource(
            new CommandLineSettings { ConfigFile = _directory["primacy.yaml"] },
            TestEnvironment.Nothing
        );
        return Assert.IsType<LoadedConfiguration.Valid>(source.Load()).Options;
    }
}
