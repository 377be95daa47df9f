namespace Primacy.Tests.Merge;

/// <summary>
/// The rule of the merge, clause by clause. Each split has one transaction that the primary has touched, and one that
/// it has not. It is merged once without an answer, and once with the answer that frees the first one.
/// </summary>
internal static class MergeRuleCases
{
    const string Schema = """
        CREATE TABLE users (id serial PRIMARY KEY, name text, role text DEFAULT 'member', logins int DEFAULT 0,
                            seen_at timestamptz DEFAULT now(), expires timestamptz DEFAULT now() + '10 minutes');
        CREATE TABLE posts (id serial PRIMARY KEY, writer int REFERENCES users, title text);
        CREATE TABLE notes (id serial PRIMARY KEY, user_id int, body text);
        CREATE TABLE files (id serial PRIMARY KEY, record_type text, record_id int, args jsonb);
        CREATE TABLE marks (mark text);
        INSERT INTO users (name) VALUES ('ann'), ('bob'), ('cy'); INSERT INTO posts (writer, title) VALUES (3, 'old')
        """;

    const string Gap = "SELECT setval(oid, 10000) FROM pg_class WHERE relkind = 'S'";
    const string Post = "INSERT INTO posts (writer, title) VALUES (1, 'new')";
    const string Seen = "seen_at = now()";
    const string Renewal = "expires = now() + '1 hour'";
    const string Check = """
        CREATE FUNCTION pass() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NEW; END'
        """;

    static readonly Split[] Splits =
    [
        new("other_column", Set("role = 'admin'"), Set("name = 'erased'"), "has changed public.users.name")
        {
            Answer = "ignore users.name",
        },
        new(
            "value_set_back",
            Set("role = 'admin'"),
            $"{Set("role = 'admin'")} | {Set("role = 'member'")}",
            "may have set public.users.role back"
        )
        {
            Answer = "ignore users.role",
        },
        new("long_value", Set("role = 'admin'"), Set("logins = 1"), "may have changed public.users.bio")
        {
            Fork =
                "ALTER TABLE users ADD bio text; ALTER TABLE users ALTER bio SET STORAGE EXTERNAL; "
                + "UPDATE users SET bio = repeat('long', 3000)",
            Answer = "ignore users.bio users.logins",
        },
        new("time_hides_a_write", Set($"role = 'admin', {Seen}"), Set(Seen), "has changed public.users.seen_at")
        {
            Answer = "ignore users.seen_at",
        },
        new(
            "version_counter",
            Set("role = 'a', logins = 1"),
            Set("logins = 1"),
            "both sides changed public.users.logins"
        )
        {
            Answer = "add users.logins",
        },
        new("sum_of_a_changed_row", Set("logins = 1"), Set("role = 'locked'"), "has changed public.users.role")
        {
            Given = "add users.logins",
            Answer = "ignore users.role",
        },
        new("written_parent", Post, Set(Seen), "refers to a row of public.users that the primary has written")
        {
            Answer = "ignore users",
        },
        new("changed_parent", $"{Post}; {Set(Seen)} | {Post}", Set("role = 'locked'"), "has changed public.users.role")
        {
            Answer = "ignore users.role",
        },
        new("parent_of_an_update", "UPDATE posts SET title = 'new'", Set(Seen, 3), "the primary has written")
        {
            Answer = "ignore users",
        },
        new("named_parent", "INSERT INTO notes VALUES (DEFAULT, 1, 'a')", Set(Seen), "the primary has written")
        {
            Answer = "plain notes.user_id",
        },
        new("deleted_parent", File("'User', 1"), "DELETE FROM users WHERE id = 1", "that the primary lacks")
        {
            Answer = "ignore users",
        },
        new("parent_in_json", File("""NULL, NULL, '{"user_id": 1}'"""), Set(Seen), "the primary has written")
        {
            Answer = "plain files.args",
        },
        new("newer_child", Set("role = 'deleted'"), Post, "that newer work in public.posts refers to")
        {
            Answer = "ignore users.role",
        },
        new("newer_named_child", "DELETE FROM users WHERE id = 1", File("'User', 1"), "newer work in public.files")
        {
            Answer = "ignore users",
        },
        new(
            "common_content",
            Post,
            "INSERT INTO posts (writer, title) SELECT 1, 'new' FROM generate_series(1, 60)",
            "inserted an equal row into public.posts"
        )
        {
            Answer = "independent posts",
        },
        new("shared_deletion", "DELETE FROM posts", "DELETE FROM posts", "deleted the same row of public.posts")
        {
            Answer = "independent posts",
        },
        new("new_key", Post, "INSERT INTO posts SELECT generate_series(2, 9), 2, 'other'", "needs a new key")
        {
            Answer = "sequence posts.id default",
        },
        new("constraint_trigger", Post, "SELECT", "the constraint trigger single of public.posts")
        {
            Fork =
                $"{Check}; CREATE CONSTRAINT TRIGGER single AFTER INSERT ON posts FOR EACH ROW EXECUTE FUNCTION pass()",
            Answer = "verbatim posts",
        },
        new(
            "new_trigger",
            Post,
            $"{Check}; CREATE TRIGGER copy AFTER INSERT ON posts FOR EACH ROW EXECUTE FUNCTION pass()",
            "the new trigger copy of public.posts"
        )
        {
            Answer = "verbatim posts",
        },
    ];

    /// <summary>The replacement of the parent waits, so its child would be changed under the primary's row.</summary>
    static readonly Split ReplacedParent = new(
        "replaced_parent",
        "DELETE FROM users WHERE id = 3; INSERT INTO users VALUES (3, 'dee') | UPDATE posts SET title = 'new'",
        Set("name = 'erased'", 3),
        "refers to a row in which the primary has changed public.users.name"
    )
    {
        Fork = "ALTER TABLE posts ALTER CONSTRAINT posts_writer_fkey DEFERRABLE INITIALLY DEFERRED",
    };

    /// <summary>The splits that need no answer.</summary>
    static readonly (string Name, string Lost, string Kept)[] Untouched =
    [
        ("times", Set(Seen), Set(Seen)),
        ("touched_parent", $"{Post}; {Set(Seen)}", $"INSERT INTO posts VALUES (DEFAULT, 1, 'other'); {Set(Seen)}"),
        ("renewals", $"{Set(Renewal)} | {Set(Renewal, 2)} | {Set(Renewal, 3)}", Set(Renewal)),
        ("other_type", File("'Post', 1"), Set(Seen)),
        (
            "deleted_again",
            $"{Post} | DELETE FROM posts WHERE id > 1",
            $"INSERT INTO posts VALUES (2, 1, 'new'); {Set(Seen)}"
        ),
    ];

    public static Dictionary<string, MergeCase> All { get; } =
        new([
            .. Splits.Append(ReplacedParent).Select(one => KeyValuePair.Create($"rule_{one.Name}_waits", Waiting(one))),
            .. Splits.Select(one => KeyValuePair.Create($"rule_{one.Name}_is_freed", Freed(one))),
            .. Untouched.Select(one =>
                KeyValuePair.Create($"rule_{one.Name}_needs_no_answer", Freed(new(one.Name, one.Lost, one.Kept, "")))
            ),
        ]);

    /// <summary>The last transaction of the lost work leaves a mark, and so does one that nothing touches.</summary>
    static MergeCase Waiting(Split split) =>
        new(
            $"{Schema}; {split.Fork}",
            $"{split.Lost}; INSERT INTO marks VALUES ('touched') | INSERT INTO marks VALUES ('untouched')",
            $"{Gap} | {split.Kept}",
            "TABLE marks",
            "(untouched)",
            split.Reason
        )
        {
            Decisions = split.Given,
            AllowsNewKeys = false,
        };

    static MergeCase Freed(Split split) =>
        Waiting(split) with
        {
            Expected = "(touched) (untouched)",
            Printed = " 0 held back",
            Decisions = $"{split.Given}\n{split.Answer}",
        };

    static string Set(string change, int id = 1) => $"UPDATE users SET {change} WHERE id = {id}";

    static string File(string values) => $"INSERT INTO files VALUES (DEFAULT, {values})";

    sealed record Split(string Name, string Lost, string Kept, string Reason)
    {
        public string Fork { get; init; } = "";

        /// <summary>The answer that both merges have.</summary>
        public string Given { get; init; } = "";

        public string Answer { get; init; } = "";
    }
}
