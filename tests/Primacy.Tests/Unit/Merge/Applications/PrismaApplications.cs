namespace Primacy.Tests.Merge;

/// <summary>Applications in the style of Prisma. See <see cref="SampleApplication"/> for their origin.</summary>
internal static class PrismaApplications
{
    public static readonly Dictionary<string, SampleApplication> All = new()
    {
        // A link is valid once. Both servers set usedAt to the time of their commit, and the member has no reference.
        ["prisma_invitation_admits_two_people"] = new(
            Fork: """
            CREATE TABLE "Invitation" (id text PRIMARY KEY, team text NOT NULL, "usedAt" timestamp(3),
              "updatedAt" timestamp(3) NOT NULL);
            CREATE TABLE "Member" (id text PRIMARY KEY, team text NOT NULL, email text NOT NULL UNIQUE,
              "createdAt" timestamp(3) NOT NULL DEFAULT CURRENT_TIMESTAMP);
            INSERT INTO "Invitation" VALUES ('clx1a9f0k0000inv8h2r7d3qa', 'sales', NULL, now()),
              ('clx1a9f0k0001inv5t6w1m4zb', 'legal', NULL, now())
            """,
            Lost: """
            UPDATE "Invitation" SET "usedAt" = now(), "updatedAt" = now() WHERE team = 'sales' AND "usedAt" IS NULL;
            INSERT INTO "Member" VALUES ('clx2b7c3p0000mem9k4s2v8yc', 'sales', 'ann@example.com', now()) |
            UPDATE "Invitation" SET "usedAt" = now(), "updatedAt" = now() WHERE team = 'legal' AND "usedAt" IS NULL;
            INSERT INTO "Member" VALUES ('clx2b7c3p0001mem3n7e5u1xd', 'legal', 'carol@example.com', now())
            """,
            Kept: """
            UPDATE "Invitation" SET "usedAt" = now(), "updatedAt" = now() WHERE team = 'sales' AND "usedAt" IS NULL;
            INSERT INTO "Member" VALUES ('clx3d5g8q0000mem6j1b9o2we', 'sales', 'bob@example.com', now())
            """,
            Violations: """SELECT team FROM "Member" GROUP BY 1 HAVING count(*) > 1""",
            Control: """SELECT id FROM "Member" WHERE team = 'legal'"""
        ),
        // With relationMode = "prisma", the client emulates the cascade, and the database has no foreign keys.
        ["prisma_deleted_user_keeps_an_oauth_account"] = new(
            Fork: """
            CREATE TABLE "User" (id text PRIMARY KEY, email text UNIQUE);
            CREATE TABLE "Account" (id text PRIMARY KEY, "userId" text NOT NULL, provider text NOT NULL,
              "providerAccountId" text NOT NULL, UNIQUE (provider, "providerAccountId"));
            INSERT INTO "User" VALUES ('clx1usr0a0000q8h2r7d3k5na', 'ann@example.com'),
              ('clx1usr0b0001z5t6w1m4p9eb', 'bob@example.com')
            """,
            Lost: """
            INSERT INTO "Account" VALUES ('clx2acc0c0000y9k4s2v8f3hc', 'clx1usr0a0000q8h2r7d3k5na', 'github', '58231') |
            INSERT INTO "Account" VALUES ('clx2acc0d0001x3n7e5u1g6jd', 'clx1usr0b0001z5t6w1m4p9eb', 'gitlab', '90417')
            """,
            Kept: """
            DELETE FROM "Account" WHERE "userId" IN ('clx1usr0a0000q8h2r7d3k5na');
            DELETE FROM "User" WHERE id = 'clx1usr0a0000q8h2r7d3k5na'
            """,
            Violations: """SELECT id FROM "Account" WHERE "userId" NOT IN (SELECT id FROM "User")""",
            Control: """SELECT id FROM "Account" WHERE provider = 'gitlab'"""
        )
        {
            Answer = "plain public.Account.providerAccountId",
        },
        // An unused tag is deleted. The cascade would remove the primary's row from the implicit relation table.
        ["prisma_cascade_removes_the_only_tag"] = new(
            Fork: """
            CREATE TABLE "Post" (id serial PRIMARY KEY, title text NOT NULL);
            CREATE TABLE "Tag" (id serial PRIMARY KEY, name text NOT NULL UNIQUE);
            CREATE TABLE "_PostToTag" ("A" int NOT NULL REFERENCES "Post" ON DELETE CASCADE ON UPDATE CASCADE,
              "B" int NOT NULL REFERENCES "Tag" ON DELETE CASCADE ON UPDATE CASCADE);
            CREATE UNIQUE INDEX "_PostToTag_AB_unique" ON "_PostToTag" ("A", "B");
            INSERT INTO "Tag" (name) VALUES ('rust'), ('flash')
            """,
            Lost: """DELETE FROM "Tag" WHERE id = 1 | DELETE FROM "Tag" WHERE id = 2""",
            Kept: """
            INSERT INTO "Post" (title) VALUES ('Lifetimes');
            INSERT INTO "_PostToTag" ("A", "B") VALUES (10001, 1) ON CONFLICT DO NOTHING
            """,
            Violations: """
            SELECT id FROM "Post" EXCEPT SELECT "A" FROM "_PostToTag" JOIN "Tag" ON id = "B"
            """,
            Control: """SELECT 1 WHERE NOT EXISTS (SELECT FROM "Tag" WHERE name = 'flash')"""
        ),
        // The provider delivers one webhook again. Its row is equal on both servers, and the credits look like a sum.
        ["prisma_webhook_is_credited_twice"] = new(
            Fork: """
            CREATE TABLE "Wallet" (id text PRIMARY KEY, credits int NOT NULL DEFAULT 0);
            CREATE TABLE "StripeEvent" (id text PRIMARY KEY, "walletId" text NOT NULL REFERENCES "Wallet",
              credits int NOT NULL);
            INSERT INTO "Wallet" VALUES ('clx1wal0a0000q8h2r7d3k5na', 200), ('clx1wal0b0001z5t6w1m4p9eb', 0);
            INSERT INTO "StripeEvent" VALUES ('evt_1Nq0', 'clx1wal0a0000q8h2r7d3k5na', 200)
            """,
            Lost: """
            INSERT INTO "StripeEvent" VALUES ('evt_3Pa7', 'clx1wal0a0000q8h2r7d3k5na', 500);
            UPDATE "Wallet" SET credits = (credits + 500) WHERE id = 'clx1wal0a0000q8h2r7d3k5na' |
            INSERT INTO "StripeEvent" VALUES ('evt_3Pb2', 'clx1wal0b0001z5t6w1m4p9eb', 50);
            UPDATE "Wallet" SET credits = (credits + 50) WHERE id = 'clx1wal0b0001z5t6w1m4p9eb'
            """,
            Kept: """
            INSERT INTO "StripeEvent" VALUES ('evt_3Pa7', 'clx1wal0a0000q8h2r7d3k5na', 500);
            UPDATE "Wallet" SET credits = (credits + 500) WHERE id = 'clx1wal0a0000q8h2r7d3k5na' |
            INSERT INTO "StripeEvent" VALUES ('evt_3Pc9', 'clx1wal0a0000q8h2r7d3k5na', 30);
            UPDATE "Wallet" SET credits = (credits + 30) WHERE id = 'clx1wal0a0000q8h2r7d3k5na'
            """,
            Violations: """
            SELECT id FROM "Wallet" AS w
             WHERE credits <> (SELECT coalesce(sum(credits), 0) FROM "StripeEvent" WHERE "walletId" = w.id)
            """,
            Control: """SELECT id FROM "StripeEvent" WHERE id = 'evt_3Pb2'"""
        ),
        // The servers change different keys of one document. Together, they lock all users out.
        ["prisma_settings_disable_every_login"] = new(
            Fork: """
            CREATE TABLE "Organization" (id uuid PRIMARY KEY, slug text NOT NULL UNIQUE, settings jsonb NOT NULL,
              "updatedAt" timestamp(3) NOT NULL);
            INSERT INTO "Organization" VALUES (gen_random_uuid(), 'acme', '{"password": true, "sso": true}', now()),
              (gen_random_uuid(), 'birch', '{"password": true, "sso": false}', now())
            """,
            Lost: """
            UPDATE "Organization" SET settings = '{"password": false, "sso": true}', "updatedAt" = now()
             WHERE slug = 'acme' |
            UPDATE "Organization" SET settings = '{"password": true, "sso": true}', "updatedAt" = now()
             WHERE slug = 'birch'
            """,
            Kept: """
            UPDATE "Organization" SET settings = '{"password": true, "sso": false}', "updatedAt" = now()
             WHERE slug = 'acme'
            """,
            Violations: """SELECT slug FROM "Organization" WHERE settings @> '{"password": false, "sso": false}'""",
            Control: """SELECT id FROM "Organization" WHERE slug = 'birch' AND settings @> '{"sso": true}'"""
        ),
        // Each voucher adds days to the expiry. That time only grows, but it does not follow the commits.
        ["prisma_voucher_adds_no_days"] = new(
            Fork: """
            CREATE TABLE "License" (id serial PRIMARY KEY, "startsAt" timestamp(3) NOT NULL,
              "expiresAt" timestamp(3) NOT NULL, "updatedAt" timestamp(3) NOT NULL);
            CREATE TABLE "Redemption" (code text PRIMARY KEY, "licenseId" int NOT NULL REFERENCES "License",
              days int NOT NULL);
            INSERT INTO "License" SELECT n, now() - interval '20 days', now() + interval '10 days', now()
              FROM generate_series(1, 2) AS n;
            INSERT INTO "Redemption" VALUES ('TRIAL-A', 1, 30), ('TRIAL-B', 2, 30)
            """,
            Lost: """
            INSERT INTO "Redemption" VALUES ('GIFT-KQZ', 1, 90);
            UPDATE "License" SET "expiresAt" = "expiresAt" + interval '90 days', "updatedAt" = now() WHERE id = 1 |
            INSERT INTO "Redemption" VALUES ('GIFT-HTD', 2, 365);
            UPDATE "License" SET "expiresAt" = "expiresAt" + interval '365 days', "updatedAt" = now() WHERE id = 2
            """,
            Kept: """
            INSERT INTO "Redemption" VALUES ('CARD-VBN', 1, 30);
            UPDATE "License" SET "expiresAt" = "expiresAt" + interval '30 days', "updatedAt" = now() WHERE id = 1
            """,
            Violations: """
            SELECT id FROM "License" AS l
             WHERE "expiresAt"::date - "startsAt"::date <> (SELECT sum(days) FROM "Redemption" WHERE "licenseId" = l.id)
            """,
            Control: """SELECT code FROM "Redemption" WHERE code = 'GIFT-HTD'"""
        ),
        // Both servers give the seat the same new values, for different buyers.
        ["prisma_seat_is_sold_twice"] = new(
            Fork: """
            CREATE TYPE "SeatStatus" AS ENUM ('FREE', 'SOLD');
            CREATE TABLE "Seat" (id serial PRIMARY KEY, label text NOT NULL, status "SeatStatus" NOT NULL,
              version int NOT NULL DEFAULT 0);
            CREATE TABLE "Ticket" (id uuid PRIMARY KEY, "seatId" int NOT NULL REFERENCES "Seat", holder text NOT NULL);
            INSERT INTO "Seat" (label, status) VALUES ('3A', 'FREE'), ('3B', 'FREE')
            """,
            Lost: """
            UPDATE "Seat" SET status = 'SOLD', version = (version + 1) WHERE id = 1 AND version = 0 |
            INSERT INTO "Ticket" VALUES (gen_random_uuid(), 1, 'Ann Lee') |
            UPDATE "Seat" SET status = 'SOLD', version = (version + 1) WHERE id = 2 AND version = 0;
            INSERT INTO "Ticket" VALUES (gen_random_uuid(), 2, 'Carol Fox')
            """,
            Kept: """
            UPDATE "Seat" SET status = 'SOLD', version = (version + 1) WHERE id = 1 AND version = 0 |
            INSERT INTO "Ticket" VALUES (gen_random_uuid(), 1, 'Bob Ray')
            """,
            Violations: """SELECT "seatId" FROM "Ticket" GROUP BY 1 HAVING count(*) > 1""",
            Control: """SELECT id FROM "Ticket" WHERE "seatId" = 2"""
        ),
        // Two customers get the key 101. A job that is queued after the commit names the lost one in its JSON.
        ["prisma_job_mails_another_customer"] = new(
            Fork: """
            CREATE TABLE "Customer" (id serial PRIMARY KEY, email text NOT NULL UNIQUE, locale text);
            CREATE TABLE "Job" (id uuid PRIMARY KEY, name text NOT NULL, data jsonb NOT NULL,
              "createdAt" timestamp(3) NOT NULL DEFAULT CURRENT_TIMESTAMP);
            INSERT INTO "Customer" (email) VALUES ('ann@example.com'), ('bob@example.com')
            """,
            Lost: """
            INSERT INTO "Customer" (email) VALUES ('carol@example.com') |
            INSERT INTO "Job" (id, name, data)
              VALUES (gen_random_uuid(), 'send-login-link', '{"customerId": 101, "to": "carol@example.com"}') |
            UPDATE "Customer" SET locale = 'de' WHERE id = 2
            """,
            Kept: """INSERT INTO "Customer" (email) VALUES ('dave@example.com')""",
            Violations: """
            SELECT j.id FROM "Job" AS j LEFT JOIN "Customer" AS c ON c.id = (data ->> 'customerId')::int
             WHERE data ->> 'to' IS DISTINCT FROM c.email
            """,
            Control: """SELECT id FROM "Customer" WHERE locale = 'de'"""
        )
        {
            HasGap = false,
        },
        // The primary's soft delete sets only times. It revokes all keys that it has.
        ["prisma_deleted_project_has_a_valid_key"] = new(
            Fork: """
            CREATE TABLE "Project" (id text PRIMARY KEY, "deletedAt" timestamp(3), "updatedAt" timestamp(3) NOT NULL);
            CREATE TABLE "ApiKey" (id uuid PRIMARY KEY, "projectId" text NOT NULL REFERENCES "Project",
              label text NOT NULL, "revokedAt" timestamp(3));
            INSERT INTO "Project" VALUES ('clx1prj0a0000q8h2r7d3k5na', NULL, now()),
              ('clx1prj0b0001z5t6w1m4p9eb', NULL, now());
            INSERT INTO "ApiKey" VALUES (gen_random_uuid(), 'clx1prj0a0000q8h2r7d3k5na', 'default', NULL)
            """,
            Lost: """
            INSERT INTO "ApiKey" VALUES (gen_random_uuid(), 'clx1prj0a0000q8h2r7d3k5na', 'contractor', NULL) |
            INSERT INTO "ApiKey" VALUES (gen_random_uuid(), 'clx1prj0b0001z5t6w1m4p9eb', 'staging', NULL)
            """,
            Kept: """
            UPDATE "Project" SET "deletedAt" = now(), "updatedAt" = now() WHERE id = 'clx1prj0a0000q8h2r7d3k5na';
            UPDATE "ApiKey" SET "revokedAt" = now() WHERE "projectId" = 'clx1prj0a0000q8h2r7d3k5na'
            """,
            Violations: """
            SELECT label FROM "ApiKey" JOIN "Project" AS p ON p.id = "projectId"
             WHERE "deletedAt" IS NOT NULL AND "revokedAt" IS NULL
            """,
            Control: """SELECT id FROM "ApiKey" WHERE label = 'staging'"""
        ),
        // Each server moves one folder into the other, so they change different rows.
        ["prisma_folders_form_a_cycle"] = new(
            Fork: """
            CREATE TABLE "Folder" (id serial PRIMARY KEY, name text NOT NULL,
              "parentId" int REFERENCES "Folder" ON DELETE SET NULL ON UPDATE CASCADE);
            INSERT INTO "Folder" (name) VALUES ('Clients'), ('Contracts'), ('Photos'), ('Holiday')
            """,
            Lost: """
            UPDATE "Folder" SET "parentId" = 2 WHERE id = 1 |
            UPDATE "Folder" SET "parentId" = 3 WHERE id = 4
            """,
            Kept: """UPDATE "Folder" SET "parentId" = 1 WHERE id = 2""",
            Violations: """
            SELECT a.id FROM "Folder" AS a JOIN "Folder" AS b ON a."parentId" = b.id AND b."parentId" = a.id
            """,
            Control: """SELECT id FROM "Folder" WHERE "parentId" = 3"""
        ),
        // A checkout deletes the cart. The customer repeats it with another delivery, so only the deletion is equal.
        ["prisma_cart_is_ordered_twice"] = new(
            Fork: """
            CREATE TABLE "Cart" (id text PRIMARY KEY, email text NOT NULL, total numeric(65, 30) NOT NULL);
            CREATE TABLE "Order" (id uuid PRIMARY KEY, email text NOT NULL, delivery text NOT NULL,
              total numeric(65, 30) NOT NULL, "createdAt" timestamp(3) NOT NULL DEFAULT CURRENT_TIMESTAMP);
            INSERT INTO "Cart" VALUES ('clx1crt0a0000q8h2r7d3k5na', 'ann@example.com', 59),
              ('clx1crt0b0001z5t6w1m4p9eb', 'bob@example.com', 12)
            """,
            Lost: """
            INSERT INTO "Order" VALUES (gen_random_uuid(), 'ann@example.com', 'standard', 63.90, now());
            DELETE FROM "Cart" WHERE id = 'clx1crt0a0000q8h2r7d3k5na' |
            INSERT INTO "Order" VALUES (gen_random_uuid(), 'bob@example.com', 'pickup', 12, now());
            DELETE FROM "Cart" WHERE id = 'clx1crt0b0001z5t6w1m4p9eb'
            """,
            Kept: """
            INSERT INTO "Order" VALUES (gen_random_uuid(), 'ann@example.com', 'express', 71.50, now());
            DELETE FROM "Cart" WHERE id = 'clx1crt0a0000q8h2r7d3k5na'
            """,
            Violations: """SELECT email FROM "Order" GROUP BY 1 HAVING count(*) > 1""",
            Control: """SELECT id FROM "Order" WHERE delivery = 'pickup'"""
        ),
        // Each owner steps down after reading that another one remains.
        ["prisma_team_loses_its_last_owner"] = new(
            Fork: """
            CREATE TABLE "Team" (id serial PRIMARY KEY, name text NOT NULL);
            CREATE TABLE "Membership" ("teamId" int REFERENCES "Team", email text, role text NOT NULL,
              PRIMARY KEY ("teamId", email));
            INSERT INTO "Team" (name) VALUES ('Design'), ('Support');
            INSERT INTO "Membership" VALUES (1, 'ann@example.com', 'OWNER'), (1, 'bob@example.com', 'OWNER'),
              (2, 'carol@example.com', 'OWNER')
            """,
            Lost: """
            UPDATE "Membership" SET role = 'MEMBER' WHERE "teamId" = 1 AND email = 'ann@example.com' |
            INSERT INTO "Membership" VALUES (2, 'dave@example.com', 'MEMBER')
            """,
            Kept: """DELETE FROM "Membership" WHERE "teamId" = 1 AND email = 'bob@example.com'""",
            Violations: """SELECT id FROM "Team" EXCEPT SELECT "teamId" FROM "Membership" WHERE role = 'OWNER'""",
            Control: """SELECT role FROM "Membership" WHERE email = 'dave@example.com'"""
        )
        {
            BlindSpot = BlindSpot.OnlyRead,
        },
    };
}
