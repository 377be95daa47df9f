using Primacy.DataDirectory;
using Xunit;

namespace Primacy.Tests.DataDirectory;

/// <summary>Interrupts the exchange of files in each phase, by a directory that is in the way.</summary>
public sealed class RejoinWorkspaceTests
{
    const string Table = "base/5/16384";

    static readonly Dictionary<string, string> Own = new()
    {
        ["PG_VERSION"] = "17",
        ["postgresql.auto.conf"] = "own",
        ["global/pg_control"] = "own",
        ["pg_xact/0000"] = "own",
        ["base/7/1259"] = "only own",
        [Table] = "aabbccdd",
        ["base/5/16385"] = "untouched",
    };

    static readonly Dictionary<string, string> Fetched = new()
    {
        ["global/pg_control"] = "theirs",
        ["pg_xact/0000"] = "theirs",
        ["base/8/1259"] = "only theirs",
        [Table] = "__XX__",
        ["base/5/16385"] = "_________",
        ["server.key"] = "theirs",
    };

    static readonly string[] Rewound =
    [
        "PG_VERSION 17",
        $"{Table} aaXXcc",
        "base/5/16385 untouched",
        "base/8/1259 only theirs",
        "global/pg_control theirs",
        "pg_xact/0000 theirs",
        "postgresql.auto.conf own",
    ];

    [Theory]
    [InlineData("old/pg_xact/0000", false)]
    [InlineData("old/pg_xact/0000", true)]
    [InlineData("old/base/7/1259", false)]
    [InlineData("old/base/7/1259", true)]
    [InlineData("base/8/1259", false)]
    [InlineData("base/8/1259", true)]
    public void Exchange_Interrupted_IsCompletedOrUndoneByTheNextRun(string obstacle, bool isUndone)
    {
        using var directory = new TemporaryDirectory();
        var data = directory["data"];
        Write(data, Own);
        var work = new RejoinWorkspace(data, ".rejoin-20260101-000000");
        work.Open();
        work.CreateTree(work.New);
        Write(work.New, Fetched);
        // It has a name that is not data, so the exchange neither moves nor removes it.
        var blocked = Path.Combine(obstacle.StartsWith("old/", StringComparison.Ordinal) ? work.Root : data, obstacle);
        var journal = new RejoinJournal
        {
            BlockBytes = 2,
            Kept = new() { [Table] = new(6, [1]), ["base/5/16385"] = null },
        };
        Directory.CreateDirectory($"{blocked}/pgsql_tmp");

        Assert.True(Record.Exception(() => work.Install(journal)) is IOException or UnauthorizedAccessException);
        Directory.Delete(blocked, recursive: true);

        work = RejoinWorkspace.FindOpen(data)!;
        Assert.True(work.IsExchanging);
        Assert.False(File.Exists($"{data}/global/pg_control"));
        if (!isUndone)
        {
            work.Continue();
            work.Clean();
            Assert.Equal(Rewound, Read(data));
        }
        work.Undo();
        work.Close();
        Assert.Equal(Own.Select(file => $"{file.Key} {file.Value}").Order(StringComparer.Ordinal), Read(data));
        Assert.False(Directory.Exists(work.Root));
    }

    [Theory]
    [InlineData("pg_rewind: base/5/1 (NONE)\npg_rewind: block 3\npg_rewind: Done!", true)]
    [InlineData("pg_rewind: base/5/1 (NONE)\npg_rewind: page 3\npg_rewind: Done!", false)]
    [InlineData("pg_rewind: base/5/1 (NONE)\npg_rewind: block 3", false)]
    public void RewindPlan_OutputThatIsCutOffOrUnknown_IsNotComplete(string output, bool isComplete)
    {
        var plan = new RewindPlan();
        foreach (var line in output.Split('\n'))
            plan.Read(line);

        Assert.Equal(isComplete, plan.IsComplete);
    }

    static void Write(string root, Dictionary<string, string> files)
    {
        foreach (var (path, content) in files)
        {
            Directory.CreateDirectory(Path.GetDirectoryName(Path.Combine(root, path))!);
            File.WriteAllText(Path.Combine(root, path), content);
        }
    }

    static IEnumerable<string> Read(string root) =>
        Directory
            .GetFiles(root, "*", SearchOption.AllDirectories)
            .Where(path => !path.Contains("pgsql_tmp", StringComparison.Ordinal))
            .Select(path => $"{Path.GetRelativePath(root, path)} {File.ReadAllText(path)}")
            .Order(StringComparer.Ordinal);
}
