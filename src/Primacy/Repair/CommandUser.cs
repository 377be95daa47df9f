using Primacy.Programs;

namespace Primacy.Repair;

/// <summary>The user as which root tries the configured commands, because they need the service's keys.</summary>
internal sealed record CommandUser(string Name, string Home)
{
    const string Shell = "/bin/sh";

    /// <summary>
    /// Returns the system user with the name of the group of a configuration's directory, which a package gives to
    /// the service. Null if there is none, if this process is not root, or in an image without a shell.
    /// </summary>
    public static async Task<CommandUser?> FindAsync(string configFile, CancellationToken cancellation)
    {
        if (
            !Environment.IsPrivilegedProcess || Path.GetDirectoryName(Path.GetFullPath(configFile)) is not { } directory
        )
            return null;
        if (!File.Exists(Shell))
            return null;
        var call = new ProgramCall(Shell, ["-c", """getent passwd "$(stat -Lc %G "$0")" """, directory]);
        var entry = (await call.RunAsync(cancellation)).Output.Split(':');
        // The IDs of people begin at 1000.
        return entry is [var name, _, { Length: < 4 } and not "0", _, _, var home, _] ? new(name, home) : null;
    }
}
