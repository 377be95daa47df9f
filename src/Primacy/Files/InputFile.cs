using Primacy.Analysis;

namespace Primacy.Files;

/// <summary>
/// Reads a file that a user names: a configuration, a secret or a certificate. A wrong path may lead to a dump or a
/// device, so all methods throw an <see cref="IOException"/> beyond a limit.
/// </summary>
internal static class InputFile
{
    /// <summary>The limit for a file of settings. It leaves 4 KiB for each of 2,000 clusters.</summary>
    public const int SettingsBytesMax = 8 << 20;

    const int BytesMax = 64 << 20;

    /// <summary>
    /// Returns a path as far as it exists, for a message about a file with a secret. The rest may be the secret
    /// itself, typed in place of the file's name.
    /// </summary>
    public static string Show(string path)
    {
        if (Path.Exists(path))
            return path;
        var directory = Path.GetDirectoryName(path);
        while (directory is [_, ..] && !Directory.Exists(directory))
            directory = Path.GetDirectoryName(directory);
        return Path.Join(directory, "…");
    }

    /// <summary>Opens a file. Unlike those of .NET, its errors name only what <see cref="Show"/> returns.</summary>
    public static FileStream Open(string path)
    {
        try
        {
            return File.OpenRead(path);
        }
        catch (UnauthorizedAccessException)
        {
            throw new UnauthorizedAccessException($"no permission to read {Show(path)}");
        }
        catch (IOException) when (!File.Exists(path))
        {
            throw new FileNotFoundException($"the file {Show(path)} does not exist");
        }
    }

    public static byte[] ReadAllBytes(string path, int bytesMax = BytesMax)
    {
        using var file = Open(path);
        return ReadAllBytes(file, bytesMax);
    }

    public static byte[] ReadAllBytes(Stream file, int bytesMax)
    {
        using var content = new MemoryStream();
        Span<byte> buffer = stackalloc byte[4096];
        // Pipes and devices have no length.
        var length = file.CanSeek ? file.Length : 0;
        while (Math.Max(length, content.Length) <= bytesMax)
        {
            var count = file.Read(buffer);
            if (count == 0)
                return content.ToArray();
            content.Write(buffer[..count]);
        }
        var size = length > bytesMax ? $": it has {HumanReadable.Bytes((ulong)length)}" : "";
        throw new IOException($"the file is larger than {bytesMax >> 20} MiB, which is the limit{size}");
    }

    public static StreamReader OpenText(string path, int bytesMax = BytesMax) =>
        new(new MemoryStream(ReadAllBytes(path, bytesMax)));

    public static string ReadAllText(string path, int bytesMax = BytesMax)
    {
        using var text = OpenText(path, bytesMax);
        return text.ReadToEnd();
    }

    public static string[] ReadAllLines(string path)
    {
        using var text = OpenText(path);
        List<string> lines = [];
        while (text.ReadLine() is { } line)
            lines.Add(line);
        return [.. lines];
    }
}
