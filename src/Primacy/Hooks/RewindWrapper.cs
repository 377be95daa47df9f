using System.Text;

namespace Primacy.Hooks;

/// <summary>The script deploy/rescue/pg_rewind.</summary>
internal static class RewindWrapper
{
    /// <summary>A text that every release of the script contains.</summary>
    public const string Signature = "PRIMACY_RESCUE_DIR";

    /// <summary>The script calls the file with its own name and this suffix, which is that of dpkg-divert.</summary>
    public const string RealSuffix = ".distrib";

    public static string Text => EmbeddedFiles.ReadText("hooks/pg_rewind");

    public static bool IsAt(string path) =>
        File.Exists(path) && File.ReadAllText(path, Encoding.Latin1).Contains(Signature, StringComparison.Ordinal);

    /// <summary>Has a copy of the script save one segment, with the manager's user and variables.</summary>
    public static async Task<string> TestAsync(ManagedMember member, string path, CancellationToken cancellation)
    {
        if (!await member.Owner.SucceedsAsync("""[ -x "$1" ]""", path, cancellation))
            throw new HookException(
                $"{member.Owner.Name} may not run {path}. If its volume is mounted with noexec, make "
                    + $"{member.HookDirectory} a link to a directory on another one"
            );
        var variables =
            from variable in member.Process?.Variables ?? []
            where variable.Key is "PATH" || variable.Key.StartsWith("PRIMACY_RESCUE_", StringComparison.Ordinal)
            select $"{variable.Key}={variable.Value}";
        string[] arguments = member.HasServer ? ["--self-test", "-D", member.DataDirectory] : ["--version"];
        var output = await member.Owner.RunScriptAsync(
            """env "$@" """,
            [.. variables, path, .. arguments],
            cancellation
        );
        return member.HasServer
            ? $"works. {output.ReplaceLineEndings(" ")}"
            : "is installed. 'primacy hooks check' tries it when the server exists.";
    }
}
