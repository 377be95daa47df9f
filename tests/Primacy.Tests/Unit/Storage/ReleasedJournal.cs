using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Nodes;
using Microsoft.Data.Sqlite;
using Primacy.Storage;

namespace Primacy.Tests.Storage;

/// <summary>
/// Creates a journal in the first released format, schema 10, with a value in every column and JSON property. Never
/// change it: it stands for the journals that exist.
/// </summary>
static class ReleasedJournal
{
    const string Tables = """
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
        PRAGMA user_version = 10;
        """;

    const string Incident = """
        {
          "key": "orders/multiple-primaries/20260301T030000.000Z", "cluster": "orders", "phase": "Firing",
          "since": "2026-03-01T03:00:00.0000000Z", "fired_at": "2026-03-01T03:00:01.0000000Z",
          "last_seen": "2026-03-01T03:00:02.0000000Z", "resolved_at": "2026-03-01T03:00:03.0000000Z",
          "verdict": {
            "code": "multiple-primaries", "summary": "db1 and db2 both accept writes.",
            "primaries": ["db1", "db2"], "subjects": ["db1", "db2"],
            "survivor": { "keep": null, "reason": "no majority", "leaning": "db2" },
            "divergences": [
              {
                "older": "db1", "newer": "db2", "fork": "0/3000148", "is_exact": true, "older_bytes": "320",
                "newer_bytes": "18446744073709551615", "state": "Diverged", "proof": "Wal", "is_nested": true,
                "older_wrote": {
                  "from": "0/3000148", "to": "0/3000288", "commits": 2, "client_commits": 1,
                  "first_commit_at": "2026-03-01T03:00:00.1000000Z", "last_commit_at": "2026-03-01T03:00:00.2000000Z"
                },
                "newer_wrote": {
                  "from": "0/3000148", "to": "0/4000000", "commits": 4, "client_commits": 3,
                  "first_commit_at": null, "last_commit_at": null
                }
              }
            ],
            "evidence": [{ "instance": "db1", "text": "db1 is a primary." }, { "instance": null, "text": "A fork." }],
            "sub_kind": "partition",
            "split": {
              "is_proven": true, "why": "db1 has run since before", "since": "2026-03-01T03:00:00.0000000Z",
              "sides": [
                {
                  "instance": "db1", "timeline": 1, "lsn": "0/3000288", "fork": "0/3000148", "is_exact": true,
                  "bytes": "320", "commits": 2, "client_commits": 1, "last_commit_at": "2026-03-01T03:00:00.2000000Z",
                  "clients": 5, "promoted_at": "2026-02-01T00:00:00.0000000Z", "nothing_lost": true
                }
              ],
              "votes": [
                { "voter": "db3", "for": "db2", "why": "streams from it", "weight": "Member" },
                { "voter": "patroni", "for": null, "why": "names no leader", "weight": "Quorum" },
                { "voter": "repmgr", "for": "db1", "why": "names it", "weight": "Hint" }
              ]
            }
          },
          "observed": "00:00:02"
        }
        """;

    const string View = """
        {
          "system": "7720786994697986966",
          "members": [
            {
              "name": "db1", "host": "10.0.0.1", "port": 5432,
              "newest": {
                "at": "2026-03-01T03:00:00+00:00", "took": "00:00:00.0013442",
                "state": {
                  "role": "Standby", "read_only": true, "system": "7720786994697986966", "timeline": 2,
                  "lsn": "0/4422CF0", "received_lsn": "0/4422CF8", "recovery_end": "0/4422BE8", "was_streaming": true,
                  "started_at": "2026-02-01T00:00:00+00:00", "version": 180004, "cluster_name": "n1",
                  "address": "10.0.0.1", "clients": 3, "lag_seconds": 0.5, "has_archive": true,
                  "upstream": {
                    "status": "streaming", "host": "10.0.0.2", "port": 5433, "application_name": "n1",
                    "slot_name": "slot_1", "silent_seconds": 1.5
                  },
                  "standbys": [
                    {
                      "application_name": "n3", "state": "streaming", "sync_state": "async",
                      "client_address": "10.0.0.3", "replay_lsn": "0/4422CE0", "silent_seconds": 2.5
                    }
                  ],
                  "missing": [{ "what": "replication", "grant": "GRANT pg_monitor TO primacy" }]
                }
              },
              "remembered": {
                "role": "Standby", "system": "7720786994697986966", "timeline": 2, "lsn": "0/4422CF0",
                "lsn_advanced_at": "2026-03-01T02:59:59+00:00", "role_since": "2026-03-01T02:59:58+00:00",
                "role_changed": true, "standby_timeline": 1, "answers_since": "2026-03-01T02:59:57+00:00",
                "answered_until": "2026-03-01T02:59:56+00:00", "is_streaming": true,
                "started_at": "2026-02-01T00:00:00+00:00", "start_seen_at": "2026-02-01T00:00:01+00:00",
                "former_seen_at": "2026-01-31T00:00:00+00:00", "other_role_seen_at": "2026-03-01T02:59:55+00:00",
                "followed": "db2", "seen_at": "2026-03-01T03:00:00+00:00", "address": "10.0.0.1", "replicates_as": "n1"
              }
            },
            {
              "name": "db2", "host": "10.0.0.2", "port": 5433,
              "newest": {
                "at": "2026-03-01T03:00:00+00:00", "took": "00:00:02", "failure": "TimedOut",
                "detail": "no answer within 2 s while asking"
              }
            }
          ],
          "testimony": {
            "lineages": [
              {
                "instance": "db1", "at": "2026-03-01T03:00:00+00:00", "started_at": "2026-02-01T00:00:00+00:00",
                "timeline": 2, "switches": [{ "parent": 1, "at": "0/4422BE8", "reason": "no recovery target" }],
                "history_written_at": "2026-02-01T00:00:02+00:00",
                "missing": [{ "what": "pg_wal", "grant": "GRANT pg_monitor TO primacy" }],
                "wal_files": {
                  "read_at": "2026-03-01T03:00:00+00:00", "oldest_at": "2026-02-28T00:00:00+00:00", "begin": "0/1000000"
                }
              }
            ],
            "comparisons": [
              {
                "one": "db1", "other": "db2", "at": "2026-03-01T03:00:00+00:00",
                "one_started_at": "2026-02-01T00:00:00+00:00", "other_started_at": "2026-02-02T00:00:00+00:00",
                "kinship": "Forked", "fork": "0/4422BE8", "from": "0/4000028", "to": "0/4422BF0",
                "one_wrote": {
                  "from": "0/4422BE8", "to": "0/4422CF0", "commits": 2, "client_commits": 1,
                  "first_commit_at": "2026-03-01T02:00:00.0000000Z", "last_commit_at": "2026-03-01T02:30:00.0000000Z"
                },
                "other_wrote": { "from": "0/4422BE8", "to": "0/4422BE8", "commits": 0, "client_commits": 0 },
                "why": "the WAL is gone", "missing": [{ "what": "WAL", "grant": "ALTER ROLE primacy REPLICATION" }]
              }
            ],
            "claims": [
              {
                "manager": "patroni", "source": "http://10.0.0.1:8008", "at": "2026-03-01T03:00:00+00:00",
                "has_quorum": true, "may_decide": true, "is_paused": true, "is_partial": true,
                "members": [
                  { "name": "n1", "state": "running", "host": "10.0.0.1", "port": 5432, "role": "Primary" }
                ],
                "fault": "refused"
              }
            ]
          },
          "strays": [
            {
              "instance": "db1", "head": "db1", "against": "db2", "timeline": 1, "against_timeline": 2,
              "fork": "0/4422BE8", "reached": "0/4422CF0", "at": "2026-03-01T02:00:00+00:00",
              "started_at": "2026-02-01T00:00:00+00:00", "history_written_at": "2026-02-01T00:00:02+00:00",
              "trail": {
                "started_at": "2026-02-01T00:00:00+00:00", "seen_at": "2026-03-01T02:00:00+00:00",
                "former_seen_at": "2026-01-31T00:00:00+00:00"
              }
            }
          ]
        }
        """;

    const string Rows = """
        INSERT INTO cluster VALUES ('orders', '7720786994697986966', '2026-03-01T03:00:00.0000000Z');
        INSERT INTO remembered VALUES ('orders', 0, 'db1', 'Standby', '18446744073709551615', 2, 'FFFFFFFF/0',
            '2026-03-01T02:59:59.0000000Z', '2026-03-01T02:59:58.0000000Z', 1, '2026-03-01T03:00:00.0000000Z',
            '2026-02-01T00:00:00.0000000Z', 'db2', '10.0.0.1', 'n1', 1, '2026-03-01T02:59:57.0000000Z',
            '2026-03-01T02:59:56.0000000Z', 1, '2026-02-01T00:00:01.0000000Z', '2026-01-31T00:00:00.0000000Z',
            '2026-03-01T02:59:55.0000000Z');
        INSERT INTO remembered (cluster, position, instance, role, system, lsn, lsn_advanced_at, role_since,
            role_changed, seen_at)
        VALUES ('orders', 1, 'db2', 'Primary', '7720786994697986966', '0/4422CF0', '2026-03-01T02:59:59.0000000Z',
            '2026-03-01T02:59:58.0000000Z', 0, '2026-03-01T03:00:00.0000000Z');
        INSERT INTO stray VALUES ('orders', 0, 'db1', 'db1', 'db2', 1, 2, '0/4422BE8', '0/4422CF0',
            '2026-03-01T02:00:00.0000000Z', '2026-02-01T00:00:00.0000000Z', '2026-02-01T00:00:02.0000000Z',
            '2026-02-01T00:00:00.0000000Z', '2026-03-01T02:00:00.0000000Z', '2026-01-31T00:00:00.0000000Z');
        INSERT INTO incident VALUES ('orders/multiple-primaries/20260301T030000.000Z', 'orders', 'multiple-primaries',
            'Firing', '2026-03-01T03:00:00.0000000Z', '2026-03-01T03:00:01.0000000Z', '2026-03-01T03:00:03.0000000Z', 0,
            $incident);
        INSERT INTO event VALUES (1, 'orders', 'orders/multiple-primaries/20260301T030000.000Z', 'Fired',
            '2026-03-01T03:00:01.0000000Z', $incident);
        INSERT INTO event VALUES (2, 'orders', 'orders/multiple-primaries/20260301T030000.000Z', 'Changed',
            '2026-03-01T03:00:02.0000000Z', $incident);
        INSERT INTO delivery VALUES (1, 1, 'orders/multiple-primaries/20260301T030000.000Z', 'hook',
            '2026-03-01T03:00:01.0000000Z', 2, '2026-03-01T03:00:01.0000000Z', 'HTTP 500', 'delivered',
            '2026-03-01T03:00:02.0000000Z', NULL, NULL, '2026-03-01T03:00:02.0000000Z');
        INSERT INTO delivery VALUES (2, 2, 'orders/multiple-primaries/20260301T030000.000Z', 'hook',
            '2026-03-01T03:00:02.0000000Z', 0, '2026-03-01T04:00:00.0000000Z', NULL, NULL, NULL, 'acknowledged by anna',
            'acknowledged by anna', NULL);
        INSERT INTO look VALUES (1, 'orders', '2026-03-01T03:00:00.0000000Z', $bytes, $view);
        INSERT INTO silence VALUES ('s1', '2026-03-01T03:00:00.0000000Z', '2026-03-01T05:00:00.0000000Z',
            '2026-03-01T02:00:00.0000000Z', 'anna', 'the switch is replaced',
            '[{"name":"team","value":"pay.*","is_regex":true,"is_equal":false}]');
        INSERT INTO acknowledgement VALUES ('orders/multiple-primaries/20260301T030000.000Z',
            '2026-03-01T03:00:02.0000000Z', '2026-03-01T04:00:00.0000000Z', 'anna', 'I am on it', $incident);
        INSERT INTO maintenance VALUES ('w1', 'orders', '2026-06-01T00:00:00.0000000Z', '2026-06-01T02:00:00.0000000Z',
            'anna', 'new racks');
        INSERT INTO audit VALUES (1, '2026-03-01T03:00:05.0000000Z', 'anna', 'token', '127.0.0.1', 'repair.approve',
            'orders/multiple-primaries/20260301T030000.000Z', 'db1 was promoted by hand');
        INSERT INTO discovered_cluster VALUES ('zalando', 'shop', 'orders', 1);
        INSERT INTO discovered_instance VALUES ('zalando', 'shop', 'orders', 0, 'orders-0', 5432, '10.0.0.1',
            'orders-0.orders.shop.svc', 'orders', '2026-03-01T02:00:00.0000000Z');
        INSERT INTO repair VALUES ('r1', 'orders', 'orders/multiple-primaries/20260301T030000.000Z', '01f16146ac95c437',
            'db2', 'db1', 'anna', 'token', '127.0.0.1', 'db1 was promoted by hand', '2026-03-01T03:00:05.0000000Z',
            '2026-03-01T03:01:00.0000000Z', 'Interrupted', 'Interrupted at step 2.');
        INSERT INTO repair_step VALUES ('r1', 1, 'keep-branch', NULL, 'Records the WAL of db1.', 'Done',
            '2026-03-01T03:00:06.0000000Z', '2026-03-01T03:00:07.0000000Z', 'Recorded.');
        INSERT INTO repair_step VALUES ('r1', 2, 'fence', 'sql', 'Closes shop on db1.', 'Begun',
            '2026-03-01T03:00:08.0000000Z', NULL, NULL);
        """;

    public static void Create(string path)
    {
        using var connection = new SqliteConnection($"Data Source={path};Pooling=False");
        connection.Open();
        connection.Execute(Tables);
        var view = Compact(View);
        using var insert = new SqliteCommand(Rows, connection);
        insert.Parameters.AddWithValue("$incident", Compact(Incident));
        insert.Parameters.AddWithValue("$view", view);
        insert.Parameters.AddWithValue("$bytes", Encoding.UTF8.GetByteCount(view));
        insert.ExecuteNonQuery();
    }

    /// <summary>Removes whitespace; like the journal, does not escape the plus sign of times.</summary>
    static string Compact(string json) =>
        JsonNode
            .Parse(json)!
            .ToJsonString(new JsonSerializerOptions { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping });
}
