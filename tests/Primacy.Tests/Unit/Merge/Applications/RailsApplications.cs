namespace Primacy.Tests.Merge;

/// <summary>Applications in the style of Ruby on Rails. See <see cref="SampleApplication"/> for their origin.</summary>
internal static class RailsApplications
{
    public static readonly Dictionary<string, SampleApplication> All = new()
    {
        // The customer finds the cart unpaid, and adds an item. Only lock_version is changed on both servers.
        ["rails_payment_settles_a_larger_order"] = new(
            Fork: """
            CREATE TABLE orders (id bigserial PRIMARY KEY, state varchar NOT NULL, total_cents int NOT NULL,
              lock_version int NOT NULL DEFAULT 0, updated_at timestamp(6) NOT NULL);
            CREATE TABLE payments (id bigserial PRIMARY KEY, order_id bigint NOT NULL REFERENCES orders,
              amount_cents int NOT NULL, created_at timestamp(6) NOT NULL);
            INSERT INTO orders (state, total_cents, updated_at) VALUES ('cart', 1000, now()), ('cart', 2500, now())
            """,
            Lost: """
            INSERT INTO payments (order_id, amount_cents, created_at) VALUES (1, 1000, now());
            UPDATE orders SET state = 'paid', updated_at = now(), lock_version = 1 WHERE id = 1 AND lock_version = 0 |
            INSERT INTO payments (order_id, amount_cents, created_at) VALUES (2, 2500, now());
            UPDATE orders SET state = 'paid', updated_at = now(), lock_version = 1 WHERE id = 2 AND lock_version = 0
            """,
            Kept: """
            UPDATE orders SET total_cents = 10000, updated_at = now(), lock_version = 1
             WHERE id = 1 AND lock_version = 0
            """,
            Violations: """
            SELECT id FROM orders AS o WHERE state = 'paid'
               AND total_cents IS DISTINCT FROM (SELECT sum(amount_cents) FROM payments WHERE order_id = o.id)
            """,
            Control: "SELECT id FROM orders WHERE id = 2 AND state = 'paid'"
        ),
        // A password reset deletes all logins, but not the one that the new primary has never had.
        ["rails_login_survives_a_password_reset"] = new(
            Fork: """
            CREATE TABLE users (id bigserial PRIMARY KEY, email_address varchar NOT NULL UNIQUE,
              password_digest varchar NOT NULL, updated_at timestamp(6) NOT NULL);
            CREATE TABLE sessions (id bigserial PRIMARY KEY, user_id bigint NOT NULL REFERENCES users,
              user_agent varchar, created_at timestamp(6) NOT NULL);
            INSERT INTO users (email_address, password_digest, updated_at)
              VALUES ('ann@example.com', '$2a$12$leaked', '2024-03-01'), ('bob@example.com', '$2a$12$b', '2024-03-02');
            INSERT INTO sessions (user_id, user_agent, created_at) VALUES (1, 'Safari', '2024-04-01')
            """,
            Lost: """
            INSERT INTO sessions (user_id, user_agent, created_at) VALUES (1, 'curl', now()) |
            INSERT INTO sessions (user_id, user_agent, created_at) VALUES (2, 'Firefox', now())
            """,
            Kept: """
            UPDATE users SET password_digest = '$2a$12$fresh', updated_at = now() WHERE id = 1 |
            DELETE FROM sessions WHERE user_id = 1
            """,
            Violations: """
            SELECT s.id FROM sessions AS s JOIN users AS u ON u.id = s.user_id WHERE s.created_at < u.updated_at
            """,
            Control: "SELECT id FROM sessions WHERE user_agent = 'Firefox'"
        ),
        // Only empty projects can be discarded. The lost transaction changes nothing but times.
        ["rails_discarded_project_hides_a_task"] = new(
            Fork: """
            CREATE TABLE projects (id bigserial PRIMARY KEY, name varchar NOT NULL, discarded_at timestamp(6),
              updated_at timestamp(6) NOT NULL);
            CREATE TABLE tasks (id bigserial PRIMARY KEY, project_id bigint NOT NULL REFERENCES projects,
              title varchar NOT NULL, created_at timestamp(6) NOT NULL);
            INSERT INTO projects (name, updated_at) VALUES ('Website', now()), ('Old fair', now())
            """,
            Lost: """
            UPDATE projects SET discarded_at = now(), updated_at = now() WHERE id = 1 |
            UPDATE projects SET discarded_at = now(), updated_at = now() WHERE id = 2
            """,
            Kept: """
            INSERT INTO tasks (project_id, title, created_at) VALUES (1, 'Renew the certificate', now());
            UPDATE projects SET updated_at = now() WHERE id = 1
            """,
            Violations: """
            SELECT t.id FROM tasks AS t JOIN projects AS p ON p.id = t.project_id WHERE p.discarded_at IS NOT NULL
            """,
            Control: "SELECT id FROM projects WHERE id = 2 AND discarded_at IS NOT NULL"
        ),
        // Solid Queue enqueues, claims and finishes in three transactions, and only the last one has a conflict.
        ["rails_finished_payout_is_queued_again"] = new(
            Fork: """
            CREATE TABLE invoices (id bigserial PRIMARY KEY, state varchar NOT NULL, paid_by varchar);
            CREATE TABLE solid_queue_jobs (id bigserial PRIMARY KEY, class_name varchar NOT NULL, arguments text,
              finished_at timestamp(6), created_at timestamp(6) NOT NULL);
            CREATE TABLE solid_queue_ready_executions (id bigserial PRIMARY KEY,
              job_id bigint NOT NULL UNIQUE REFERENCES solid_queue_jobs ON DELETE CASCADE);
            CREATE TABLE solid_queue_claimed_executions (id bigserial PRIMARY KEY,
              job_id bigint NOT NULL UNIQUE REFERENCES solid_queue_jobs ON DELETE CASCADE);
            INSERT INTO invoices (state) VALUES ('approved'), ('draft')
            """,
            Lost: """
            INSERT INTO solid_queue_jobs (class_name, arguments, created_at)
              VALUES ('PayoutJob', '{"arguments":[{"_aj_globalid":"gid://books/Invoice/1"}]}', now());
            INSERT INTO solid_queue_ready_executions (job_id) VALUES (101) |
            INSERT INTO solid_queue_claimed_executions (job_id) VALUES (101);
            DELETE FROM solid_queue_ready_executions WHERE job_id = 101 |
            UPDATE invoices SET state = 'paid', paid_by = 'job' WHERE id = 1;
            UPDATE solid_queue_jobs SET finished_at = now() WHERE id = 101;
            DELETE FROM solid_queue_claimed_executions WHERE job_id = 101 |
            UPDATE invoices SET state = 'approved' WHERE id = 2
            """,
            Kept: "UPDATE invoices SET state = 'paid', paid_by = 'clerk' WHERE id = 1",
            Violations: """
            SELECT j.id FROM solid_queue_jobs AS j JOIN invoices AS i ON j.arguments LIKE concat('%/', i.id, '"%')
             WHERE j.finished_at IS NULL AND i.state = 'paid'
            """,
            Control: "SELECT id FROM invoices WHERE id = 2 AND state = 'approved'"
        ),
        // Both servers raise one counter from 1 to 2, and the new primary destroys another post with its comments.
        ["rails_counter_cache_of_polymorphic_comments"] = new(
            Fork: """
            CREATE TABLE posts (id bigserial PRIMARY KEY, title varchar NOT NULL, comments_count int DEFAULT 0);
            CREATE TABLE comments (id bigserial PRIMARY KEY, commentable_type varchar NOT NULL,
              commentable_id bigint NOT NULL, body text, created_at timestamp(6) NOT NULL);
            INSERT INTO posts (title, comments_count) VALUES ('Hello', 1), ('Spam', 1), ('Roadmap', 0);
            INSERT INTO comments (commentable_type, commentable_id, body, created_at)
              VALUES ('Post', 1, 'First', now()), ('Post', 2, 'Reported', now())
            """,
            Lost: """
            INSERT INTO comments VALUES (DEFAULT, 'Post', 1, 'Welcome', now());
            UPDATE posts SET comments_count = COALESCE(comments_count, 0) + 1 WHERE id = 1 |
            INSERT INTO comments VALUES (DEFAULT, 'Post', 2, 'Remove this', now());
            UPDATE posts SET comments_count = COALESCE(comments_count, 0) + 1 WHERE id = 2 |
            INSERT INTO comments VALUES (DEFAULT, 'Post', 3, 'When?', now());
            UPDATE posts SET comments_count = COALESCE(comments_count, 0) + 1 WHERE id = 3
            """,
            Kept: """
            INSERT INTO comments VALUES (DEFAULT, 'Post', 1, 'Nice theme', now());
            UPDATE posts SET comments_count = COALESCE(comments_count, 0) + 1 WHERE id = 1 |
            DELETE FROM comments WHERE id = 2; DELETE FROM posts WHERE id = 2
            """,
            Violations: """
            SELECT id, commentable_id FROM posts
              FULL JOIN (SELECT commentable_id, count(*) FROM comments GROUP BY 1) AS c ON commentable_id = id
             WHERE comments_count IS DISTINCT FROM coalesce(count, 0)
            """,
            Control: "SELECT id FROM comments WHERE commentable_id = 3"
        ),
        // Two patients get the key 101. The lost attachment has no conflict of its own, and no foreign key.
        ["rails_attachment_goes_to_another_patient"] = new(
            Fork: """
            CREATE TABLE patients (id bigserial PRIMARY KEY, name varchar NOT NULL, phone varchar);
            CREATE TABLE active_storage_blobs (id bigserial PRIMARY KEY, key varchar NOT NULL UNIQUE,
              filename varchar NOT NULL);
            CREATE TABLE active_storage_attachments (id bigserial PRIMARY KEY, name varchar NOT NULL,
              record_type varchar NOT NULL, record_id bigint NOT NULL,
              blob_id bigint NOT NULL REFERENCES active_storage_blobs, UNIQUE (record_type, record_id, name, blob_id));
            INSERT INTO patients (name) VALUES ('ann'), ('bob');
            INSERT INTO active_storage_blobs (key, filename) VALUES ('x7k2m9q4', 'ann.pdf');
            INSERT INTO active_storage_attachments VALUES (DEFAULT, 'referral', 'Patient', 1, 1)
            """,
            Lost: """
            INSERT INTO patients (name) VALUES ('carol') |
            INSERT INTO active_storage_blobs (key, filename) VALUES ('p3w8z1c6', 'carol.pdf') |
            INSERT INTO active_storage_attachments VALUES (DEFAULT, 'referral', 'Patient', 101, 101) |
            UPDATE patients SET phone = '555-0142' WHERE id = 2
            """,
            Kept: "INSERT INTO patients (name) VALUES ('dave')",
            Violations: """
            SELECT a.id FROM active_storage_attachments AS a JOIN active_storage_blobs AS b ON b.id = a.blob_id
              LEFT JOIN patients AS p ON p.id = a.record_id WHERE b.filename <> concat(p.name, '.pdf')
            """,
            Control: "SELECT id FROM patients WHERE phone = '555-0142'"
        )
        {
            HasGap = false,
        },
        // There are no foreign keys, and person_id points to a table with an irregular plural.
        ["rails_erased_person_gets_an_address"] = new(
            Fork: """
            CREATE TABLE people (id bigserial PRIMARY KEY, name varchar, anonymized_at timestamp(6));
            CREATE TABLE addresses (id bigserial PRIMARY KEY, person_id bigint NOT NULL, street varchar NOT NULL,
              created_at timestamp(6) NOT NULL);
            CREATE INDEX index_addresses_on_person_id ON addresses (person_id);
            INSERT INTO people (name) VALUES ('Ann Lee'), ('Bob Ray');
            INSERT INTO addresses (person_id, street, created_at) VALUES (1, 'Mill Lane', now())
            """,
            Lost: """
            INSERT INTO addresses (person_id, street, created_at) VALUES (1, 'Park Road', now()) |
            INSERT INTO addresses (person_id, street, created_at) VALUES (2, 'High Street', now())
            """,
            Kept: """
            DELETE FROM addresses WHERE person_id = 1; UPDATE people SET name = NULL, anonymized_at = now() WHERE id = 1
            """,
            Violations: """
            SELECT a.id FROM addresses AS a JOIN people AS p ON p.id = a.person_id WHERE p.anonymized_at IS NOT NULL
            """,
            Control: "SELECT id FROM addresses WHERE person_id = 2"
        ),
        // acts_as_list shifts positions with "position + 1", which looks like a counter.
        ["rails_list_gets_equal_positions"] = new(
            Fork: """
            CREATE TABLE boards (id bigserial PRIMARY KEY, name varchar NOT NULL);
            CREATE TABLE cards (id bigserial PRIMARY KEY, board_id bigint NOT NULL REFERENCES boards,
              title varchar NOT NULL, position int NOT NULL, updated_at timestamp(6) NOT NULL);
            INSERT INTO boards (name) VALUES ('Sprint'), ('Ideas');
            INSERT INTO cards (board_id, title, position, updated_at)
              VALUES (1, 'Design', 1, now()), (1, 'Build', 2, now()), (1, 'Ship', 3, now())
            """,
            Lost: """
            UPDATE cards SET position = (position + 1), updated_at = now() WHERE board_id = 1 AND position >= 1;
            INSERT INTO cards (board_id, title, position, updated_at) VALUES (1, 'Fix the login', 1, now()) |
            INSERT INTO cards (board_id, title, position, updated_at) VALUES (2, 'Dark mode', 1, now())
            """,
            Kept: """
            UPDATE cards SET position = (position + 1), updated_at = now() WHERE board_id = 1 AND position >= 1;
            INSERT INTO cards (board_id, title, position, updated_at) VALUES (1, 'Answer the audit', 1, now())
            """,
            Violations: "SELECT board_id, position FROM cards GROUP BY 1, 2 HAVING count(*) > 1",
            Control: "SELECT id FROM cards WHERE board_id = 2"
        ),
        // The billing job runs on both servers. Six older charges have the same content.
        ["rails_monthly_charge_is_booked_twice"] = new(
            Fork: """
            CREATE TABLE accounts (id bigserial PRIMARY KEY, name varchar NOT NULL, balance_cents int NOT NULL);
            CREATE TABLE charges (id bigserial PRIMARY KEY, account_id bigint NOT NULL REFERENCES accounts,
              amount_cents int NOT NULL, description varchar, created_at timestamp(6) NOT NULL);
            INSERT INTO accounts (name, balance_cents) VALUES ('Acme', 5400), ('Birch', 5400), ('Cedar', 5400);
            INSERT INTO charges (account_id, amount_cents, description, created_at)
              SELECT id, 900, 'Basic plan', now() - n * interval '32 days' FROM accounts, generate_series(1, 6) AS n
            """,
            Lost: """
            INSERT INTO charges VALUES (DEFAULT, 1, 900, 'Basic plan', now());
            UPDATE accounts SET balance_cents = COALESCE(balance_cents, 0) + 900 WHERE id = 1 |
            INSERT INTO charges VALUES (DEFAULT, 2, 900, 'Basic plan', now());
            UPDATE accounts SET balance_cents = COALESCE(balance_cents, 0) + 900 WHERE id = 2 |
            INSERT INTO charges VALUES (DEFAULT, 3, 900, 'Basic plan', now());
            UPDATE accounts SET balance_cents = COALESCE(balance_cents, 0) + 900 WHERE id = 3
            """,
            Kept: """
            INSERT INTO charges VALUES (DEFAULT, 2, 900, 'Basic plan', now());
            UPDATE accounts SET balance_cents = COALESCE(balance_cents, 0) + 900 WHERE id = 2 |
            INSERT INTO charges VALUES (DEFAULT, 1, 900, 'Basic plan', now());
            UPDATE accounts SET balance_cents = COALESCE(balance_cents, 0) + 900 WHERE id = 1
            """,
            Violations: """
            SELECT a.id FROM accounts AS a JOIN charges ON account_id = a.id GROUP BY a.id
            HAVING count(*) FILTER (WHERE created_at > now() - interval '28 days') > 1
                OR sum(amount_cents) <> a.balance_cents
            """,
            Control: "SELECT id FROM accounts WHERE id = 3 AND balance_cents = 6300"
        ),
        // Another user takes the same slug. The owner's membership is created after the workspace's commit.
        ["rails_stranger_owns_a_workspace"] = new(
            Fork: """
            CREATE TABLE users (id bigserial PRIMARY KEY, login varchar NOT NULL UNIQUE);
            CREATE TABLE workspaces (id uuid PRIMARY KEY DEFAULT gen_random_uuid(), slug varchar NOT NULL UNIQUE,
              created_at timestamp(6) NOT NULL);
            CREATE TABLE memberships (id bigserial PRIMARY KEY, workspace_id uuid NOT NULL REFERENCES workspaces,
              user_id bigint NOT NULL REFERENCES users, role int NOT NULL, UNIQUE (workspace_id, user_id));
            INSERT INTO users (login) VALUES ('ann'), ('bob'), ('carol')
            """,
            Lost: """
            INSERT INTO workspaces (slug, created_at) VALUES ('demo', now()) |
            INSERT INTO memberships (workspace_id, user_id, role) SELECT id, 1, 0 FROM workspaces WHERE slug = 'demo' |
            INSERT INTO workspaces (slug, created_at) VALUES ('garden', now());
            INSERT INTO memberships (workspace_id, user_id, role) SELECT id, 3, 0 FROM workspaces WHERE slug = 'garden'
            """,
            Kept: """
            INSERT INTO workspaces (slug, created_at) VALUES ('demo', now()) |
            INSERT INTO memberships (workspace_id, user_id, role) SELECT id, 2, 0 FROM workspaces WHERE slug = 'demo'
            """,
            Violations: "SELECT workspace_id FROM memberships WHERE role = 0 GROUP BY 1 HAVING count(*) > 1",
            Control: "SELECT id FROM memberships WHERE user_id = 3"
        ),
        // Doorkeeper rotates a refresh token once. Both servers set revoked_at to the time of their commit.
        ["rails_refresh_token_is_used_twice"] = new(
            Fork: """
            CREATE TABLE oauth_access_tokens (id bigserial PRIMARY KEY, resource_owner_id bigint,
              refresh_token varchar UNIQUE, previous_refresh_token varchar NOT NULL DEFAULT '',
              revoked_at timestamp(6), created_at timestamp(6) NOT NULL);
            INSERT INTO oauth_access_tokens (resource_owner_id, refresh_token, created_at)
              VALUES (71, 'Zk3vQ8', now()), (72, 'Hn5tW2', now())
            """,
            Lost: """
            UPDATE oauth_access_tokens SET revoked_at = now() WHERE id = 1;
            INSERT INTO oauth_access_tokens VALUES (DEFAULT, 71, 'Bc9xL4', 'Zk3vQ8', NULL, now()) |
            UPDATE oauth_access_tokens SET revoked_at = now() WHERE id = 2;
            INSERT INTO oauth_access_tokens VALUES (DEFAULT, 72, 'Rm1yP7', 'Hn5tW2', NULL, now())
            """,
            Kept: """
            UPDATE oauth_access_tokens SET revoked_at = now() WHERE id = 1;
            INSERT INTO oauth_access_tokens VALUES (DEFAULT, 71, 'Ug6dS0', 'Zk3vQ8', NULL, now())
            """,
            Violations: """
            SELECT resource_owner_id FROM oauth_access_tokens WHERE revoked_at IS NULL GROUP BY 1 HAVING count(*) > 1
            """,
            Control: "SELECT id FROM oauth_access_tokens WHERE refresh_token = 'Rm1yP7'"
        ),
        // with_lock locks the course and counts its enrollments, but does not change it.
        ["rails_course_is_overbooked"] = new(
            Fork: """
            CREATE TABLE courses (id bigserial PRIMARY KEY, title varchar NOT NULL, capacity int NOT NULL);
            CREATE TABLE enrollments (id bigserial PRIMARY KEY, course_id bigint NOT NULL REFERENCES courses,
              email varchar NOT NULL, created_at timestamp(6) NOT NULL);
            INSERT INTO courses (title, capacity) VALUES ('Pottery', 1), ('Welding', 8)
            """,
            Lost: """
            SELECT * FROM courses WHERE id = 1 FOR UPDATE;
            INSERT INTO enrollments (course_id, email, created_at) VALUES (1, 'ann@example.com', now()) |
            INSERT INTO enrollments (course_id, email, created_at) VALUES (2, 'carol@example.com', now())
            """,
            Kept: """
            SELECT * FROM courses WHERE id = 1 FOR UPDATE;
            INSERT INTO enrollments (course_id, email, created_at) VALUES (1, 'bob@example.com', now())
            """,
            Violations: """
            SELECT id FROM courses AS c WHERE capacity < (SELECT count(*) FROM enrollments WHERE course_id = c.id)
            """,
            Control: "SELECT id FROM enrollments WHERE course_id = 2"
        )
        {
            BlindSpot = BlindSpot.OnlyRead,
        },
    };
}
