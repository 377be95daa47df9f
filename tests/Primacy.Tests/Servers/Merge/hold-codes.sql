-- The split of MergeCoverageTests. Each block is a transaction: before the fork, on the kept side, or a lost one with
-- the code by which the merge must hold it back. The code "applied" stands for none.

-- Rows that both sides change.
-- fork
CREATE TABLE log (line text);
CREATE INDEX ON log (line);
CREATE TABLE person (name text PRIMARY KEY, role text, visits int, seen_at timestamptz);
CREATE TABLE session_cache (name text PRIMARY KEY, content text);
INSERT INTO person SELECT unnest('{ann,bob,cy,di,ed,flo}'::text[]), 'member', 0, now();
INSERT INTO log VALUES ('obsolete');
INSERT INTO session_cache VALUES ('home', 'old');
-- kept
UPDATE person SET role = 'guest', visits = 5 WHERE name IN ('ann', 'bob');
DELETE FROM person WHERE name IN ('cy', 'ed');
UPDATE person SET role = 'admin' WHERE name = 'di';
UPDATE person SET seen_at = now() WHERE name = 'flo';
UPDATE session_cache SET content = 'kept';
-- lost conflict
UPDATE person SET role = 'admin', visits = 3 WHERE name = 'ann'
-- lost conflict
UPDATE person SET visits = 4 WHERE name = 'ann'
-- lost conflict
UPDATE session_cache SET content = 'lost'
-- lost row-changed
DELETE FROM person WHERE name = 'bob'
-- lost row-missing
UPDATE person SET role = 'admin' WHERE name = 'cy'
-- lost equal-change
UPDATE person SET role = 'admin' WHERE name = 'di'; INSERT INTO log VALUES ('promoted')
-- lost shared-deletion
DELETE FROM person WHERE name = 'ed'; INSERT INTO log VALUES ('removed')
-- lost applied
UPDATE person SET seen_at = now() WHERE name = 'flo'; DELETE FROM log WHERE line = 'obsolete'
-- lost applied
UPDATE person SET seen_at = now() WHERE name = 'flo'
-- lost skipped
INSERT INTO log VALUES ('a mistake')

-- A serial column that was dropped by mistake.
-- fork
CREATE TABLE parcel (label text PRIMARY KEY, number serial)
-- lost skipped
ALTER TABLE parcel DROP number
-- lost applied
INSERT INTO parcel VALUES ('after the mistake')

-- A column and a table that were replaced by mistake.
-- fork
CREATE TABLE crate (label text PRIMARY KEY, content text); CREATE TABLE pallet (label text)
-- lost skipped
ALTER TABLE crate DROP content, ADD content text; DROP TABLE pallet; CREATE TABLE pallet (label text)
-- lost applied
INSERT INTO crate VALUES ('after the mistake', 'pears')
-- lost swapped
INSERT INTO pallet VALUES ('after the mistake')

-- What a compression by TimescaleDB writes. Debian's package for HypertableTests lacks that feature.
-- fork
CREATE SCHEMA _timescaledb_internal; CREATE TABLE _timescaledb_internal._hyper_1_1_chunk AS SELECT 'old' AS note
-- lost extension
CREATE TABLE _timescaledb_internal.compress_hyper_2_2_chunk AS TABLE _timescaledb_internal._hyper_1_1_chunk;
TRUNCATE _timescaledb_internal._hyper_1_1_chunk
-- lost applied
INSERT INTO _timescaledb_internal._hyper_1_1_chunk VALUES ('after the compression')
-- lost no-table
CREATE TABLE _timescaledb_internal._hyper_3_3_chunk AS SELECT 'without its hypertable' AS note

-- A second sign-up, in a table that is too large to be read.
-- fork
CREATE TABLE client (id uuid PRIMARY KEY DEFAULT gen_random_uuid(), email text UNIQUE, bio char(420) DEFAULT '')
  WITH (fillfactor = 10);
CREATE TABLE purchase (client uuid REFERENCES client);
INSERT INTO client (email) SELECT generate_series(1, 4200);
DELETE FROM client WHERE email <> '4200';
-- kept
INSERT INTO client (email) VALUES ('ada@example.org');
-- lost repeated
INSERT INTO client (email) VALUES ('ada@example.org')
-- lost applied
INSERT INTO purchase SELECT id FROM client WHERE email = 'ada@example.org'

-- Partitions.
-- fork
CREATE TABLE job (name text, state text, PRIMARY KEY (name, state)) PARTITION BY LIST (state);
CREATE TABLE job_open PARTITION OF job FOR VALUES IN ('open');
CREATE TABLE job_done PARTITION OF job FOR VALUES IN ('done');
INSERT INTO job VALUES ('mail', 'open');
CREATE TABLE event (id serial PRIMARY KEY) PARTITION BY RANGE (id);
CREATE TABLE event_first PARTITION OF event FOR VALUES FROM (1) TO (12);
SELECT setval('event_id_seq', 10);
-- kept
UPDATE job SET state = 'done'; INSERT INTO event DEFAULT VALUES;
-- lost row-moved
DELETE FROM job
-- lost no-partition
INSERT INTO event DEFAULT VALUES

-- An ID from before the fork, and a row that is too wide as text.
-- fork
CREATE TABLE price (id serial, year text, PRIMARY KEY (id, year)) PARTITION BY LIST (year);
CREATE TABLE price_all PARTITION OF price DEFAULT;
INSERT INTO price VALUES (setval('price_id_seq', 7000), 'first');
DO $$ BEGIN
    EXECUTE (SELECT format('CREATE TABLE wide (%s)', string_agg(format('c%s float8 DEFAULT -1 / 7e9', i), ', '))
               FROM generate_series(1, 450) AS i);
END $$;
-- lost applied
INSERT INTO price VALUES (7000, 'second')
-- lost trouble
INSERT INTO wide DEFAULT VALUES

-- Constraints, and sums.
-- fork
CREATE TABLE team (name text PRIMARY KEY);
CREATE TABLE member (email text UNIQUE, team text REFERENCES team);
CREATE TABLE account (name text PRIMARY KEY, balance int CHECK (balance >= 0));
INSERT INTO team VALUES ('red'), ('blue'), ('green');
INSERT INTO account VALUES ('low', 10), ('high', 100), ('idle', 100);
-- kept
DELETE FROM team WHERE name = 'red';
INSERT INTO member VALUES ('gus', 'blue'), ('hal', NULL), ('ida', NULL), ('jo', NULL);
UPDATE account SET balance = balance - 8;
-- lost parent-missing
INSERT INTO member VALUES ('kim', 'red')
-- lost referred-to
DELETE FROM team WHERE name = 'blue'
-- lost applied
DELETE FROM team WHERE name = 'green'; UPDATE account SET balance = balance + 1 WHERE name = 'high'
-- lost check
UPDATE account SET balance = balance - 8 WHERE name = 'low'
-- lost key-taken
INSERT INTO team VALUES ('gold'); INSERT INTO member VALUES ('gus', NULL);
UPDATE account SET balance = balance + 1 WHERE name = 'high'
-- lost key-taken
INSERT INTO member VALUES ('hal', NULL); UPDATE account SET balance = balance + 1 WHERE name = 'idle'
-- lost key-taken
INSERT INTO member VALUES ('ida', NULL); UPDATE account SET balance = balance + 1 WHERE name = 'idle'
-- lost dependent
INSERT INTO member VALUES ('lou', 'gold')

-- Rows with several steps.
-- fork
CREATE TABLE seat (name text PRIMARY KEY, guest text);
INSERT INTO seat VALUES ('front', 'nobody');
-- lost taken-back
INSERT INTO seat VALUES ('back', 'nobody')
-- lost dependent
INSERT INTO member VALUES ('max', 'gold'); DELETE FROM seat WHERE name = 'back'; UPDATE seat SET guest = 'him'
-- lost overwrites
UPDATE seat SET guest = guest || ' and her'

-- New keys, and references without a foreign key.
-- fork
CREATE TABLE ticket (id serial PRIMARY KEY, title text);
CREATE TABLE reply (ticket int REFERENCES ticket);
CREATE TABLE note (id serial PRIMARY KEY, ticket_id int);
CREATE TABLE trail (about int);
CREATE TABLE kind (id int PRIMARY KEY, model text);
CREATE TABLE tag (content_type_id int REFERENCES kind, object_id int);
CREATE TABLE bookmark (content_type_id int REFERENCES kind, object_id int);
CREATE TABLE file (path text);
CREATE TABLE link (url text, ticket_ref int);
CREATE TABLE draft (id serial PRIMARY KEY, undecodable jsonpath DEFAULT '1');
CREATE TABLE draft_log (draft int);
CREATE TABLE chapter (book text, number int, UNIQUE (book, number));
CREATE TABLE outside (id int PRIMARY KEY);
CREATE TABLE inside (outside int REFERENCES outside);
CREATE TABLE bean (id int PRIMARY KEY);
CREATE SEQUENCE hibernate_sequence INCREMENT 50;
CREATE ROLE reader; GRANT SELECT ON log TO reader;
INSERT INTO kind VALUES (1, 'ticket');
INSERT INTO ticket SELECT generate_series(5001, 5020);
INSERT INTO note SELECT id + 1000, id FROM ticket;
INSERT INTO trail SELECT id FROM ticket;
INSERT INTO tag SELECT 1, id FROM ticket;
SELECT setval('ticket_id_seq', 5020), setval('note_id_seq', 6020),
       setval('draft_id_seq', 8000), setval('hibernate_sequence', 9000);
-- kept
INSERT INTO ticket (title) SELECT 'kept' FROM generate_series(1, 6);
INSERT INTO draft SELECT FROM generate_series(1, 2);
INSERT INTO bean VALUES (nextval('hibernate_sequence'));
-- lost applied
INSERT INTO ticket (title) SELECT 'lost' FROM generate_series(1, 4);
INSERT INTO reply VALUES (5021);
INSERT INTO note (ticket_id) SELECT id FROM ticket WHERE title = 'lost';
INSERT INTO tag SELECT 1, id FROM ticket WHERE title = 'lost';
INSERT INTO link VALUES ('/tickets/5021', 5021);
INSERT INTO chapter VALUES ('guide', 4711);
-- lost applied
INSERT INTO draft SELECT FROM generate_series(1, 3); DELETE FROM draft WHERE id = 8002
-- lost possible-reference
INSERT INTO file VALUES ('uploads/5021/a.pdf'), ('pages 1, 5021'); INSERT INTO trail VALUES (5021);
INSERT INTO bookmark VALUES (1, 5021)
-- lost parent-deleted
INSERT INTO draft_log VALUES (8002)
-- lost applied
INSERT INTO outside VALUES (4242); INSERT INTO log VALUES ('omitted')
-- lost parent-not-merged
INSERT INTO inside VALUES (4242)
-- lost key-reserved
INSERT INTO bean VALUES (nextval('hibernate_sequence') + 1)

-- Definitions.
-- fork
CREATE TYPE mood AS ENUM ('good', 'bad');
CREATE TABLE schema_migrations (name text);
CREATE TABLE kysely_migration (name text);
CREATE TABLE dropped (line text);
CREATE TABLE narrowed (line text);
CREATE TABLE required (line text);
CREATE TABLE retyped (line text, mood mood);
CREATE TABLE replaced (line text);
CREATE TABLE unlogged (line text);
CREATE TABLE failing (divisor int);
-- kept
DROP TABLE dropped;
ALTER TABLE narrowed DROP line;
ALTER TABLE required ADD reason text NOT NULL;
ALTER TABLE retyped ALTER line TYPE int USING 0;
ALTER TYPE mood RENAME VALUE 'bad' TO 'poor';
ALTER TABLE replaced RENAME TO retired; CREATE TABLE replaced (line text);
ALTER TABLE failing ADD CHECK (1 / divisor > 0);
-- lost definitions
CREATE VIEW roles AS SELECT role FROM person; INSERT INTO log VALUES ('migrated')
-- lost migration
INSERT INTO schema_migrations VALUES ('roles')
-- lost migration
INSERT INTO kysely_migration VALUES ('roles')
-- lost no-table
INSERT INTO dropped VALUES ('lost')
-- lost no-column
INSERT INTO narrowed VALUES ('lost')
-- lost no-value
INSERT INTO required VALUES ('lost')
-- lost invalid-value
INSERT INTO retyped VALUES ('lost', NULL)
-- lost invalid-value
INSERT INTO retyped VALUES (NULL, 'bad')
-- lost swapped
INSERT INTO replaced VALUES ('lost')
-- lost trouble
INSERT INTO failing VALUES (0)
-- lost export
INSERT INTO unlogged VALUES ('lost'); ALTER TABLE unlogged SET UNLOGGED

-- A name that suggests a migration, in the rows of ordinary work.
-- fork
CREATE TABLE bird_migration_notes (note text, api_token text);
-- lost applied
INSERT INTO bird_migration_notes VALUES (repeat('stork ', 20), 'none'); INSERT INTO log VALUES ('stork')
-- lost applied
INSERT INTO bird_migration_notes VALUES (repeat('crane ', 20), 'none'); INSERT INTO log VALUES ('crane')
-- lost applied
INSERT INTO bird_migration_notes VALUES (repeat('swift ', 20), 'none'); INSERT INTO log VALUES ('swift')

-- A token, which the list of rows masks.
-- fork
CREATE TABLE invitation (link text);
-- lost applied
INSERT INTO invitation VALUES ('xKpQmZrTbWdYhLnVcFgJs')

-- Rows that the kept side has touched in another way, and a trigger that a merge does not fire.
-- fork
CREATE TABLE author (name text PRIMARY KEY, role text, city text); INSERT INTO author VALUES ('pat'), ('quin'), ('ray');
CREATE TABLE essay (id serial PRIMARY KEY, author text REFERENCES author, title text, details jsonb);
CREATE TABLE letter (id serial PRIMARY KEY, line text); SELECT setval('letter_id_seq', 3000);
CREATE TABLE greeting (line text);
CREATE TABLE shift (doctor text);
CREATE FUNCTION pass() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NEW; END';
CREATE CONSTRAINT TRIGGER staffed AFTER INSERT ON shift FOR EACH ROW EXECUTE FUNCTION pass();
-- kept
UPDATE author SET role = 'locked' WHERE name IN ('pat', 'quin'); INSERT INTO essay VALUES (-1, 'ray', 'kept');
INSERT INTO letter (line) VALUES ('kept'); INSERT INTO greeting VALUES ('hello'), ('hello');
-- lost touched
UPDATE author SET city = 'Rome' WHERE name = 'pat'
-- lost touched
INSERT INTO essay VALUES (-2, 'quin', 'lost')
-- lost touched
UPDATE author SET role = 'erased' WHERE name = 'ray'
-- lost equal-insert
INSERT INTO greeting VALUES ('hello')
-- lost new-key
INSERT INTO letter (line) VALUES ('lost')
-- lost trigger
INSERT INTO shift VALUES ('sam')

-- A parent that cannot be read.
-- fork
CREATE FOREIGN DATA WRAPPER without_handler; CREATE SERVER unusable FOREIGN DATA WRAPPER without_handler;
CREATE TABLE region (code text) PARTITION BY LIST (code);
CREATE FOREIGN TABLE region_all PARTITION OF region DEFAULT SERVER unusable;
CREATE TABLE office (area text);
-- lost trouble
INSERT INTO office VALUES ('north')

-- Neighbours.
-- fork
CREATE TABLE published (line text); CREATE PUBLICATION news FOR TABLE published;
-- fork
BEGIN; INSERT INTO log VALUES ('prepared'); PREPARE TRANSACTION 'both'
-- kept
COMMIT PREPARED 'both'
-- kept
SELECT pg_create_logical_replication_slot('news', 'pgoutput')::text
-- lost consumer
INSERT INTO published VALUES ('lost')

-- A sequence that only a rollback has used.
-- fork
CREATE TABLE attempt (id serial, n int);
-- lost applied
DO $$ BEGIN INSERT INTO attempt VALUES (0, 0); INSERT INTO attempt (n) VALUES (1); RAISE 'refused';
EXCEPTION WHEN raise_exception THEN INSERT INTO log VALUES ('refused'); END $$

-- The marks that a fence writes to the WAL.
-- fork
CREATE TABLE late_order (item text PRIMARY KEY)
-- lost fenced
SELECT pg_logical_emit_message(false, 'primacy_fence', 'set'); INSERT INTO late_order VALUES ('during the fence')
-- lost applied
SELECT pg_logical_emit_message(false, 'primacy_fence', 'lifted'); INSERT INTO late_order VALUES ('after its end')

-- decisions
add account.balance
independent draft
reference office.area region.code
sequence ticket.id draft.id note.id event.id default
reference note.ticket_id ticket.id
reference tag.object_id ticket.id when content_type_id = 1
omit outside
verbatim crate.content
reference link.url ticket.id after /tickets/
reference link.ticket_ref ticket.id
reference draft_log.draft draft.id
