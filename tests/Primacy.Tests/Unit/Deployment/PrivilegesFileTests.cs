using Primacy.Cli;
using Primacy.Configuration.Setup;
using Primacy.Repair.Fencing;
using Primacy.Repair.Sequences;
using Primacy.Tests.Tidy;
using Primacy.Web.Pages;
using Xunit;

namespace Primacy.Tests.Deployment;

/// <summary>The SQL for roles that are made by hand. PRIMACY_ACCEPT=1 writes its file.</summary>
public sealed class PrivilegesFileTests
{
    const string Monitor = "primacy";
    const string Repair = "primacy_repair";
    const int OldestMajor = 13;

    [Fact]
    public void File_HasTheStatementsOfInit()
    {
        string[] lines =
        [
            $"-- Gives the roles {Monitor} and, if it exists, {Repair} what 'primacy init --repair protect' gives them.",
            "-- Run it with psql on the primary, as a superuser, in every database. It can be repeated.",
            "-- If Primacy does not connect to the database postgres, add --set home=DATABASE.",
            "-- PrivilegesFileTests generates it from the code of that command.",
            @"\set ON_ERROR_STOP on",
            @"\if :{?home} \else \set home postgres \endif",
            SetupScript.SafeSession,
            "BEGIN;",
            $"SELECT current_database() = :'home' AS is_home, to_regrole('{Repair}') IS NOT NULL AS repairs,",
            "       NOT has_database_privilege('public', current_database(), 'CONNECT') AS is_closed,",
            @"       to_regclass('repmgr.nodes') IS NOT NULL AS has_repmgr \gset",
            .. If("is_home", ByVersion(Monitor, major => RolePrivileges.ForMonitoring(Monitor, major, true))),
            .. If("is_closed", [$"GRANT CONNECT ON DATABASE :\"DBNAME\" TO {Monitor};"]),
            .. If("has_repmgr", RolePrivileges.ForRepmgr(Monitor)),
            .. If(
                "repairs",
                [
                    .. If("is_home", ByVersion(Repair, major => RolePrivileges.ForRepairs(Repair, major))),
                    .. SequenceJump.Create(Repair),
                ]
            ),
            "COMMIT;",
            .. If("repairs", $@"{SequenceGrants.QueryFor(Monitor, Repair)} \gexec".Split('\n')),
        ];

        Golden.VerifyFile($"{Repository.Root}/deploy/integrations/privileges.sql", string.Join('\n', lines));
    }

    [Fact]
    public void AdvisedSql_OfAnyLength_IsNotShortened()
    {
        var sql = string.Join(' ', Enumerable.Repeat(FenceFunctions.Create(Repair), 5).SelectMany(one => one));
        var advice = $"Run this in the database postgres: {sql}";
        Action<ConsoleOutput>[] ways =
        [
            screen => screen.Line(ConsoleOutput.Sanitize(advice)),
            screen => screen.Paragraph(advice),
            screen => screen.Commands("Run this:", [sql]),
            screen => screen.Next("Run this", sql),
        ];

        foreach (var print in ways)
        {
            using var output = new StringWriter();
            print(new(output));
            Assert.EndsWith(WithoutSpace(sql), WithoutSpace($"{output}"), StringComparison.Ordinal);
        }
        Assert.Equal(advice, PageText.Sentence(advice));
        Assert.EndsWith("…", ConsoleOutput.Sanitize(new('x', sql.Length)), StringComparison.Ordinal);

        static string WithoutSpace(string text) => string.Concat(text.Split());
    }

    static string[] If(string variable, IEnumerable<string> lines) =>
        [$@"\if :{variable}", .. lines.Select(line => $"    {line}"), @"\endif"];

    static List<string> ByVersion(string role, Func<int, IEnumerable<string>> statementsOf)
    {
        List<string> lines = [$"ALTER ROLE {role} {RolePrivileges.Attributes};", .. statementsOf(OldestMajor)];
        for (var major = OldestMajor + 1; statementsOf(int.MaxValue).Except(statementsOf(major - 1)).Any(); major++)
        {
            if (statementsOf(major).Except(statementsOf(major - 1)).ToArray() is [_, ..] added)
                lines.AddRange([$@"SELECT :SERVER_VERSION_NUM >= {major}0000 AS is_new \gset", .. If("is_new", added)]);
        }
        return lines;
    }
}
