using System.Globalization;
using CliWrap;

namespace Primacy.Lab.Servers;

/// <summary>
/// The account that runs the servers: the current user, or an unprivileged one for root, as PostgreSQL refuses to run
/// as root.
/// </summary>
internal sealed record ServerAccount(string Name, uint UserId, uint GroupId, bool IsOtherUser)
{
    static readonly string[] Candidates = ["postgres", "nobody"];

    /// <summary>Removes the PG* variables of the user, which the WAL receiver, a libpq client, would apply.</summary>
    static readonly IReadOnlyDictionary<string, string?> Environment = System
        .Environment.GetEnvironmentVariables()
        .Keys.Cast<string>()
        .Where(name => name.StartsWith("PG", StringComparison.Ordinal))
        .ToDictionary(name => name, string? (_) => null);

    public static ServerAccount Choose()
    {
        if (LibC.EffectiveUserId() != 0)
            return new ServerAccount(System.Environment.UserName, LibC.EffectiveUserId(), 0, IsOtherUser: false);
        var accounts = File.ReadLines("/etc/passwd").Select(Parse).OfType<ServerAccount>().ToList();
        return Candidates
                .Select(name => accounts.FirstOrDefault(account => account.Name == name))
                .FirstOrDefault(account => account is not null)
            ?? throw new LabException(
                "PostgreSQL refuses to run as root, and this machine has neither a user 'postgres' nor 'nobody'. "
                    + "Run the lab as an ordinary user, or create one: useradd --system postgres"
            );
    }

    /// <summary>
    /// Returns a command that runs under this account, with its own working directory and environment.
    /// <paramref name="entrance"/> is a command prefix that still runs under the current account.
    /// </summary>
    public Command Command(
        string program,
        IReadOnlyList<string> arguments,
        string directory,
        IReadOnlyList<string>? entrance = null
    )
    {
        string[] words = [.. entrance ?? [], .. Switched(), program, .. arguments];
        return ExternalProgram
            .Command(words[0], words[1..])
            .WithWorkingDirectory(directory)
            .WithEnvironmentVariables(
                new Dictionary<string, string?>(Environment) { ["HOME"] = directory, ["LC_ALL"] = "C" }
            );
    }

    public void CreateDirectory(string path)
    {
        Directory.CreateDirectory(path, UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute);
        TakeOwnership(path);
    }

    public void WriteFile(string path, string content)
    {
        File.WriteAllText(path, content);
        File.SetUnixFileMode(path, UnixFileMode.UserRead | UnixFileMode.UserWrite);
        TakeOwnership(path);
    }

    public void TakeOwnership(string path)
    {
        if (IsOtherUser && LibC.ChangeOwner(path, UserId, GroupId) != 0)
            throw new LabException($"Cannot change the owner of '{path}' to {Name}: the process lacks CAP_CHOWN.");
    }

    /// <summary>Returns the words that run the command after them under this account.</summary>
    public IEnumerable<string> Switched() =>
        IsOtherUser ? ["setpriv", $"--reuid={UserId}", $"--regid={GroupId}", "--clear-groups", "--"] : [];

    static ServerAccount? Parse(string line) =>
        line.Split(':') is [var name, _, var user, var group, ..]
        && uint.TryParse(user, CultureInfo.InvariantCulture, out var userId)
        && uint.TryParse(group, CultureInfo.InvariantCulture, out var groupId)
            ? new ServerAccount(name, userId, groupId, IsOtherUser: true)
            : null;
}
