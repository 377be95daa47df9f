using System.Text.RegularExpressions;

namespace Primacy.Hooks;

/// <summary>Writes the units of the host's systemd. That also works while it does not run, as for an image.</summary>
internal static partial class Systemd
{
    public const string Units = "/etc/systemd/system";

    /// <summary>The commands of a script for <see cref="AsRoot"/> that write its second value to its first.</summary>
    public const string Write = """
        umask 022; mkdir -p "${1%/*}"; printf %s "$2" >"$1.new"; sync "$1.new"; mv -f "$1.new" "$1"
        """;

    const string Running = "/run/systemd/system";
    const string Reload = $"[ ! -d {Running} ] || systemctl daemon-reload";

    public static bool IsRunning => Directory.Exists(Running);

    /// <summary>Returns a text as one word of a command line of systemd.</summary>
    public static string Quote(string text) =>
        $"\"{Doubled().Replace(text, "$0$0").Replace("\"", "\\\"", StringComparison.Ordinal)}\"";

    /// <summary>A line break would end the setting, and systemd would run the rest of the value as root.</summary>
    /// <exception cref="HookException">One of the values has a control character.</exception>
    public static void RefuseControlCharacters(IEnumerable<string> values)
    {
        if (values.FirstOrDefault(one => one.Any(char.IsControl)) is { } broken)
            throw new HookException(
                $"'{broken.ReplaceLineEndings(@"\n")}' has a line break or another control character, which a unit of "
                    + "systemd cannot contain: rename it"
            );
    }

    /// <summary>Returns a change that runs a shell script about the file in its first value, and reloads.</summary>
    /// <param name="then">The commands that follow the reload.</param>
    /// <exception cref="HookException">This process is not root's.</exception>
    public static HookChange AsRoot(string description, string commands, string[] values, string then = "") =>
        Environment.IsPrivilegedProcess
            ? new(
                $"{description}, and reload systemd. PostgreSQL keeps running",
                cancellation => Account.Current.RunScriptAsync($"{commands}\n{Reload}\n{then}", values, cancellation)
            )
            : throw new HookException($"{Account.Current.Name} may not change {values[0]}: run this as root");

    [GeneratedRegex(@"[\\%$]")]
    private static partial Regex Doubled();
}
