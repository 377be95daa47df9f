using Microsoft.Data.Sqlite;
using Primacy.Files;
using Primacy.Monitoring;

namespace Primacy.Storage;

/// <summary>
/// The journal's tables and their migrations. LSNs, system identifiers and times are text: this makes them readable in
/// the sqlite3 shell, and unsigned 64-bit numbers exceed SQLite's integers.
/// </summary>
internal static class JournalSchema
{
    /// <summary>The version of the first released format, which every later release opens.</summary>
    const int FirstReleased = 10;

    /// <summary>
    /// The tables of the first released format. Existing journals have them, so changes need a migration.
    /// </summary>
    const string FirstReleasedTables = """
        CREATE TABLE cluster (
            name TEXT PRIMARY KEY,
            system TEXT,
            written_at TEXT NOT NULL
        ) STRICT;

        CREATE TABLE remembered (
            cluster TEXT NOT NULL,
            position INTEGER NOT NULL,
            instance TEXT NOT NULL,
            role TEXT NOT NULL,
            system TEXT NOT NULL,
            timeline INTEGER,
            lsn TEXT NOT NULL,
            lsn_advanced_at TEXT NOT NULL,
            role_since TEXT NOT NULL,
            role_changed INTEGER NOT NULL,
            seen_at TEXT NOT NULL,
            started_at TEXT,
            followed TEXT,
            address TEXT,
            replicates_as TEXT,
            standby_timeline INTEGER,
            answers_since TEXT,
            answered_until TEXT,
            is_streaming INTEGER NOT NULL DEFAULT 0,
            start_seen_at TEXT,
            former_seen_at TEXT,
            other_role_seen_at TEXT,
            PRIMARY KEY (cluster, instance)
        ) STRICT, WITHOUT ROWID;

        -- A member can have two rows against one primary: for WAL it wrote itself, and for WAL it received.
        CREATE TABLE stray (
            cluster TEXT NOT NULL,
            position INTEGER NOT NULL,
            instance TEXT NOT NULL,
            head TEXT NOT NULL,
            against TEXT NOT NULL,
            timeline INTEGER,
            against_timeline INTEGER,
            fork TEXT,
            reached TEXT NOT NULL,
            at TEXT NOT NULL,
            started_at TEXT,
            history_written_at TEXT,
            trail_started_at TEXT,
            trail_seen_at TEXT,
            trail_former_seen_at TEXT,
            PRIMARY KEY (cluster, position)
        ) STRICT, WITHOUT ROWID;

        CREATE TABLE incident (
            key TEXT PRIMARY KEY,
            cluster TEXT NOT NULL,
            code TEXT NOT NULL,
            phase TEXT NOT NULL,
            since TEXT NOT NULL,
            fired_at TEXT,
            resolved_at TEXT,
            open_position INTEGER,
            body TEXT NOT NULL
        ) STRICT;
        CREATE INDEX incident_open ON incident (cluster, open_position) WHERE open_position IS NOT NULL;
        CREATE INDEX incident_since ON incident (since);

        CREATE TABLE event (
            id INTEGER PRIMARY KEY AUTOINCREMENT,
            cluster TEXT NOT NULL,
            incident TEXT NOT NULL,
            kind TEXT NOT NULL,
            at TEXT NOT NULL,
            body TEXT NOT NULL
        ) STRICT;
        CREATE INDEX event_incident ON event (incident);

        CREATE TABLE delivery (
            id INTEGER PRIMARY KEY AUTOINCREMENT,
            event INTEGER NOT NULL REFERENCES event (id),
            incident TEXT NOT NULL,
            receiver TEXT NOT NULL,
            created_at TEXT NOT NULL,
            attempts INTEGER NOT NULL DEFAULT 0,
            next_attempt TEXT NOT NULL,
            fault TEXT,
            outcome TEXT CHECK (outcome IN ('delivered', 'abandoned')),
            settled_at TEXT,
            held_by TEXT,
            muted_by TEXT,
            told_at TEXT
        ) STRICT;
        CREATE INDEX delivery_pending ON delivery (receiver, incident, id) WHERE outcome IS NULL;
        CREATE INDEX delivery_event ON delivery (event);
        CREATE INDEX delivery_held ON delivery (held_by) WHERE outcome IS NULL AND held_by IS NOT NULL;

        CREATE TABLE look (
            id INTEGER PRIMARY KEY,
            cluster TEXT NOT NULL,
            at TEXT NOT NULL,
            bytes INTEGER NOT NULL,
            body TEXT NOT NULL
        ) STRICT;
        CREATE UNIQUE INDEX look_cluster ON look (cluster, at);
        CREATE INDEX look_bytes ON look (at, bytes);

        CREATE TABLE silence (
            id TEXT PRIMARY KEY,
            starts_at TEXT NOT NULL,
            ends_at TEXT NOT NULL,
            created_at TEXT NOT NULL,
            created_by TEXT NOT NULL,
            comment TEXT NOT NULL,
            matchers TEXT NOT NULL
        ) STRICT, WITHOUT ROWID;

        CREATE TABLE acknowledgement (
            incident TEXT PRIMARY KEY,
            at TEXT NOT NULL,
            until TEXT NOT NULL,
            acknowledged_by TEXT NOT NULL,
            why TEXT NOT NULL,
            body TEXT NOT NULL
        ) STRICT, WITHOUT ROWID;

        CREATE TABLE maintenance (
            id TEXT PRIMARY KEY,
            cluster TEXT NOT NULL,
            from_at TEXT NOT NULL,
            until_at TEXT NOT NULL,
            planned_by TEXT NOT NULL,
            reason TEXT NOT NULL
        ) STRICT, WITHOUT ROWID;

        CREATE TABLE audit (
            id INTEGER PRIMARY KEY AUTOINCREMENT,
            at TEXT NOT NULL,
            actor TEXT NOT NULL,
            how TEXT NOT NULL,
            came_from TEXT NOT NULL,
            act TEXT NOT NULL,
            target TEXT NOT NULL,
            why TEXT
        ) STRICT;

        CREATE TABLE discovered_cluster (
            preset TEXT NOT NULL,
            namespace TEXT NOT NULL,
            name TEXT NOT NULL,
            was_declared INTEGER NOT NULL,
            PRIMARY KEY (preset, namespace, name)
        ) STRICT, WITHOUT ROWID;
        CREATE TABLE discovered_instance (
            preset TEXT NOT NULL,
            namespace TEXT NOT NULL,
            cluster TEXT NOT NULL,
            position INTEGER NOT NULL,
            name TEXT NOT NULL,
            port INTEGER NOT NULL,
            address TEXT,
            dns_name TEXT,
            stateful_set TEXT,
            gone_since TEXT,
            PRIMARY KEY (preset, namespace, cluster, position)
        ) STRICT, WITHOUT ROWID;

        CREATE TABLE repair (
            id TEXT PRIMARY KEY,
            cluster TEXT NOT NULL,
            incident TEXT NOT NULL,
            hash TEXT NOT NULL,
            keep TEXT NOT NULL,
            loser TEXT NOT NULL,
            actor TEXT NOT NULL,
            how TEXT NOT NULL,
            came_from TEXT NOT NULL,
            reason TEXT NOT NULL,
            started_at TEXT NOT NULL,
            ended_at TEXT,
            state TEXT NOT NULL,
            outcome TEXT
        ) STRICT, WITHOUT ROWID;
        CREATE INDEX repair_cluster ON repair (cluster, started_at);
        CREATE TABLE repair_step (
            repair TEXT NOT NULL REFERENCES repair (id) ON DELETE CASCADE,
            number INTEGER NOT NULL,
            slug TEXT NOT NULL,
            means TEXT,
            action TEXT NOT NULL,
            state TEXT NOT NULL,
            begun_at TEXT,
            ended_at TEXT,
            outcome TEXT,
            PRIMARY KEY (repair, number)
        ) STRICT, WITHOUT ROWID;
        """;

    /// <summary>SQL statements that bring the first released format to version 11, 12 and so on.</summary>
    static readonly string[] Migrations =
    [
        """
            CREATE TABLE divergence (
                incident TEXT PRIMARY KEY,
                at TEXT NOT NULL,
                body TEXT NOT NULL
            ) STRICT, WITHOUT ROWID;
            """,
        """
            CREATE TABLE repair_instruction (
                cluster TEXT PRIMARY KEY,
                vetoed_incident TEXT,
                vetoed_by TEXT,
                rearmed_after TEXT,
                order_loser TEXT,
                order_keep TEXT,
                order_timeline INTEGER,
                order_by TEXT
            ) STRICT, WITHOUT ROWID;
            """,
        """
            CREATE TABLE protection (
                cluster TEXT NOT NULL,
                met TEXT NOT NULL,
                PRIMARY KEY (cluster, met)
            ) STRICT, WITHOUT ROWID;
            """,
        // Version 0.3 did not notify the loss of a split. As a pending one, it fires now.
        """
            CREATE TABLE branch (
                cluster TEXT PRIMARY KEY,
                body TEXT NOT NULL
            ) STRICT, WITHOUT ROWID;
            UPDATE incident SET phase = 'Pending', fired_at = NULL,
                body = json_set(body, '$.phase', 'Pending', '$.fired_at', NULL)
            WHERE code = 'lost-commits' AND open_position IS NOT NULL
                AND CASE WHEN json_valid(body) THEN json_extract(body, '$.loss.is_quiet') END;
            """,
        """
            ALTER TABLE remembered ADD COLUMN is_outdated INTEGER NOT NULL DEFAULT 0;
            ALTER TABLE remembered ADD COLUMN fence_chosen_after TEXT;
            """,
        """
            ALTER TABLE repair_instruction ADD COLUMN gap_instance TEXT;
            ALTER TABLE repair_instruction ADD COLUMN gap_promoted_at TEXT;
            """,
        """
            CREATE TABLE gap (
                cluster TEXT NOT NULL,
                instance TEXT NOT NULL,
                started_at TEXT NOT NULL,
                recovery_end TEXT NOT NULL,
                PRIMARY KEY (cluster, instance)
            ) STRICT, WITHOUT ROWID;
            CREATE TABLE gap_end (
                cluster TEXT NOT NULL,
                instance TEXT NOT NULL,
                database_name TEXT NOT NULL,
                sequence_oid INTEGER NOT NULL,
                last_number INTEGER NOT NULL,
                PRIMARY KEY (cluster, instance, database_name, sequence_oid)
            ) STRICT, WITHOUT ROWID;
            """,
    ];

    public static int Newest => FirstReleased + Migrations.Length;

    /// <summary>Creates the tables of a new journal and upgrades an existing one.</summary>
    /// <param name="path">Its file, for messages.</param>
    /// <param name="copy">
    /// The file that keeps the journal as it was before an upgrade, because an older release cannot read it afterwards.
    /// </param>
    public static void Migrate(SqliteConnection connection, string path, string? copy = null) =>
        Migrate(connection, path, copy, Migrations);

    /// <summary>Applies the given migrations; tests use their own.</summary>
    public static void Migrate(SqliteConnection connection, string path, string? copy, ReadOnlySpan<string> migrations)
    {
        var version = VersionOf(connection, path);
        if (version == 0)
            Apply(connection, FirstReleasedTables, version = FirstReleased);
        else if (copy is not null && version < FirstReleased + migrations.Length)
        {
            File.Delete(copy);
            // SQLite would create it with the mode of the umask.
            PrivateFile.Create(copy).Dispose();
            connection.Execute($"VACUUM INTO {copy}");
        }
        foreach (var migration in migrations[(version - FirstReleased)..])
            Apply(connection, migration, ++version);
    }

    /// <summary>Rejects a journal that must be upgraded first, which a reader cannot do.</summary>
    public static void ThrowIfOutdated(SqliteConnection connection, string path)
    {
        var version = VersionOf(connection, path);
        if (version < Newest)
        {
            throw new JournalException(
                $"The journal {path} was written by an older version of Primacy (schema {version}, this version reads "
                    + $"{Newest}). Start the service to upgrade it."
            );
        }
    }

    static void Apply(SqliteConnection connection, string sql, int version)
    {
        using var transaction = connection.BeginTransaction(deferred: false);
        connection.Execute(sql);
        // An interpolated value would become a parameter, which PRAGMA does not accept.
        connection.Execute("PRAGMA user_version = " + version);
        transaction.Commit();
    }

    /// <summary>Returns the schema version, which is 0 for an empty file.</summary>
    static int VersionOf(SqliteConnection connection, string path)
    {
        var version = connection.Query("PRAGMA user_version", row => row.GetInt32(0))[0];
        if (version > Newest)
        {
            throw new JournalException(
                $"The journal {path} was written by a newer version of Primacy (schema {version}, this version reads "
                    + $"{Newest}). Use that version, or another directory with --state."
            );
        }
        if (version is > 0 and < FirstReleased)
        {
            throw new JournalException(
                $"The journal {path} was written by a version of Primacy before the first release (schema {version}, "
                    + $"this version reads {FirstReleased} and later). Use another directory with --state."
            );
        }
        return version;
    }
}
