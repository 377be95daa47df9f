using System.Runtime.CompilerServices;
using Xunit;

namespace Primacy.Tests;

/// <summary>
/// Compares output with the accepted text in Golden/NAME.txt. A difference is written to NAME.received.
/// PRIMACY_ACCEPT=1 accepts it, to be reviewed in the diff.
/// </summary>
static class Golden
{
    static readonly bool Accepts = Environment.GetEnvironmentVariable("PRIMACY_ACCEPT") == "1";

    public static void Verify(string name, string actual) =>
        VerifyFile(Path.Combine(Directory(), $"{name}.txt"), actual);

    /// <summary>Does the same for a generated file at any path.</summary>
    public static void VerifyFile(string accepted, string actual)
    {
        var received = Path.Combine(Directory(), $"{Path.GetFileNameWithoutExtension(accepted)}.received");
        var text = actual.ReplaceLineEndings("\n").TrimEnd('\n') + "\n";
        if (Accepts)
            File.WriteAllText(accepted, text);
        if (
            File.Exists(accepted)
            && File.ReadAllText(accepted).ReplaceLineEndings("\n") is var expected
            && expected == text
        )
        {
            File.Delete(received);
            return;
        }
        File.WriteAllText(received, text);
        Assert.Fail(
            $"""
            {(File.Exists(accepted) ? "This differs from" : "There is no")} {accepted}.
            Compare it with {received}; PRIMACY_ACCEPT=1 accepts it.

            {text}
            """
        );
    }

    /// <summary>Returns a path relative to the sources of the tests.</summary>
    public static string Beside(string folder, string name) => Path.Combine(Root(), folder, name);

    static string Directory() => Path.Combine(Root(), "Golden");

    static string Root([CallerFilePath] string here = "") => Path.GetDirectoryName(here)!;
}
