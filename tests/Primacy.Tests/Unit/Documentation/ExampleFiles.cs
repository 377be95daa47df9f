using System.Text.RegularExpressions;

namespace Primacy.Tests.Documentation;

/// <summary>The files of an example of a configuration.</summary>
static partial class ExampleFiles
{
    /// <summary>Writes an example with the files that it names, below a directory.</summary>
    public static async Task WriteAsync(string example, TemporaryDirectory directory)
    {
        var local = example.Replace("/etc/primacy/", "", StringComparison.Ordinal);
        foreach (Match file in NamedFile().Matches(local))
            await File.WriteAllTextAsync(directory[file.Groups[1].Value], "https://hooks.example/0123456789");
        if (File.Exists(directory["root.crt"]))
        {
            using var root = Certificates.SelfSigned("db1");
            Certificates.Write(root, directory["root.crt"], directory["root.key"]);
        }
        using var client = Certificates.SelfSigned("watcher");
        foreach (Match file in TlsFile().Matches(local))
            Certificates.Write(client, directory[$"{file.Groups[1]}.crt"], directory[$"{file.Groups[1]}.key"]);
        await File.WriteAllTextAsync(directory["primacy.yaml"], local);
        if (OperatingSystem.IsWindows())
            return;
        foreach (var file in Directory.EnumerateFiles(directory.Path))
            File.SetUnixFileMode(file, UnixFileMode.UserRead | UnixFileMode.UserWrite);
    }

    [GeneratedRegex(@"(?:\w*[fF]ile|sslrootcert): ([\w.-]+)")]
    private static partial Regex NamedFile();

    [GeneratedRegex(@"\b(?:ca|cert): ([\w-]+)\.crt")]
    private static partial Regex TlsFile();
}
