using System.Security.Cryptography;
using Primacy.Files;
using Primacy.Programs;

namespace Primacy.Configuration.Setup;

/// <summary>Writes a configuration and its secrets.</summary>
/// <param name="isRoot">True to let the group of the service read the files, if it exists.</param>
internal sealed class SetupFiles(string directory, bool isRoot, Action<string> report)
{
    public string Configuration => Path.Combine(directory, "primacy.yaml");

    public string Token => Path.Combine(directory, "admin.token");

    public static string CreateSecret() => RandomNumberGenerator.GetHexString(48, lowercase: true);

    public static async Task ReplaceAsync(string path, string before, string after)
    {
        // Writing in place keeps the owner, the permissions and links. The copy remains if that fails.
        var copy = $"{path}.{RandomNumberGenerator.GetHexString(8, lowercase: true)}.bak";
        await using (var file = new StreamWriter(PrivateFile.Create(copy)))
            await file.WriteAsync(before);
        await File.WriteAllTextAsync(path, after);
        File.Delete(copy);
    }

    /// <summary>Creates a file unless it exists. Without a text, it gets a new secret.</summary>
    public async Task CreateAsync(string path, string? text = null)
    {
        if (File.Exists(path))
            return;
        await using (var file = new StreamWriter(PrivateFile.Create(path)))
            await file.WriteLineAsync(text ?? CreateSecret());
        var share = new ProgramCall(
            "sh",
            ["-c", """if getent group primacy; then chgrp primacy "$0" && chmod 640 "$0"; fi""", path]
        );
        if (isRoot && await share.RunAsync(CancellationToken.None) is { IsSuccess: false } result)
            throw new SetupException($"cannot let the service read {path}: {result.Errors}");
        report($"Wrote {path}");
    }
}
