using System.Diagnostics;
using Xunit;

namespace Primacy.Tests.Tidy;

/// <summary>The root of the repository holds only known entries.</summary>
public sealed class RootTests
{
    static readonly HashSet<string> Known =
    [
        ".ci",
        ".config",
        ".editorconfig",
        ".gitattributes",
        ".github",
        ".gitignore",
        "ARCHITECTURE.md",
        "CHANGELOG.md",
        "CONTRIBUTING.md",
        "Directory.Build.props",
        "Directory.Build.targets",
        "Directory.Packages.props",
        "LICENSE",
        "Primacy.slnx",
        "README.md",
        "SECURITY.md",
        "bench",
        "deploy",
        "docs",
        "eng",
        "global.json",
        "package",
        "primacy",
        "src",
        "test",
        "tests",
    ];

    [Fact]
    public void Root_HoldsOnlyKnownEntries()
    {
        var tracked = Tracked();
        Assert.SkipWhen(tracked.Count == 0, "This is not a git working copy, so its tracked files are unknown.");
        Repository.AssertNone(
            tracked.Select(path => path.Split('/')[0]).Distinct().Where(name => !Known.Contains(name))
        );
    }

    /// <summary>Returns the files that git tracks; editors leave others beside them.</summary>
    static List<string> Tracked()
    {
        using var git = Process.Start(
            new ProcessStartInfo("git", ["-C", Repository.Root, "ls-files"])
            {
                RedirectStandardOutput = true,
                RedirectStandardError = true,
            }
        )!;
        var files = new List<string>();
        while (git.StandardOutput.ReadLine() is { } line)
            files.Add(line);
        git.WaitForExit();
        return files;
    }
}
