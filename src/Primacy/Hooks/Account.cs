using System.Text;
using Primacy.Programs;

namespace Primacy.Hooks;

/// <summary>
/// Runs programs as a user of the host. The server's user can replace its files by links and choose its programs, so
/// root neither writes nor runs those itself.
/// </summary>
internal sealed record Account(string Name)
{
    /// <summary>The user of this process.</summary>
    public static Account Current { get; } = new(Environment.UserName);

    /// <summary>Returns the owner of a file; null if it does not exist.</summary>
    public static async Task<Account?> OwnerOfAsync(string path, CancellationToken cancellation) =>
        await Current.RunAsync("stat", ["-Lc", "%U", path], cancellation) is { IsSuccess: true } result
            ? new(result.Output.Trim())
            : null;

    /// <param name="password">The value of PGPASSWORD; null for none.</param>
    /// <exception cref="ProgramStartException">The program cannot be started.</exception>
    public Task<ProgramResult> RunAsync(
        string program,
        IEnumerable<string> arguments,
        CancellationToken cancellation,
        string input = "",
        string? password = null
    )
    {
        var call = new ProgramCall(program, arguments)
        {
            User = this == Current ? null : Name,
            Inherits = name => name is "PATH" or "DOTNET_ROOT" or "DPKG_ADMINDIR",
            WorkingDirectory = "/",
            Input = Encoding.UTF8.GetBytes(input),
            // That also takes root's terminal away from the program.
            KillsChildren = true,
        };
        if (password is not null)
            call.Variables["PGPASSWORD"] = password;
        return call.RunAsync(cancellation);
    }

    /// <summary>Runs a constant shell script, which gets its values as $1, $2 and so on. Returns its output.</summary>
    /// <exception cref="HookException">One of its commands has failed.</exception>
    public async Task<string> RunScriptAsync(
        string script,
        IEnumerable<string> values,
        CancellationToken cancellation,
        string input = ""
    )
    {
        var result = await RunAsync("/bin/sh", ["-ec", $"umask 077\n{script}", "sh", .. values], cancellation, input);
        return result.IsSuccess ? result.Output.Trim() : throw new HookException($"as {Name}: {result.Errors.Trim()}");
    }

    /// <summary>Checks that a shell command about a path, which it gets as $1, succeeds.</summary>
    public async Task<bool> SucceedsAsync(string command, string path, CancellationToken cancellation) =>
        (await RunAsync("/bin/sh", ["-c", command, "sh", path], cancellation)).IsSuccess;

    /// <summary>
    /// Returns the first part of a path in which this user or a group could put a link; null if there is none. In a
    /// directory with the sticky bit, such as /tmp, users replace only their own entries.
    /// </summary>
    public async Task<string?> FindControlledPartAsync(string path, CancellationToken cancellation)
    {
        var parts = new Stack<string>();
        for (var part = path; part is not null; part = Path.GetDirectoryName(part))
            parts.Push(part);
        const string Find = """
            user=$1; shift
            find "$@" -maxdepth 0 \( -user "$user" -o ! -perm -1000 \( -perm -002 -o -perm -020 ! -group 0 \) \)
            """;
        var found = await Current.RunScriptAsync(Find, [Name, .. parts], cancellation);
        return found is "" ? null : found.Split('\n')[0];
    }

    /// <summary>Replaces a file atomically, and creates its directory.</summary>
    public Task WriteAsync(string path, string content, UnixFileMode mode, CancellationToken cancellation) =>
        RunScriptAsync(
            """
            mkdir -p "${1%/*}"
            cat >"$1.new"
            chmod "$2" "$1.new"
            sync "$1.new"
            mv -f "$1.new" "$1"
            """,
            [path, Convert.ToString((int)mode, 8)],
            cancellation,
            content
        );
}
