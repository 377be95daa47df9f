namespace Primacy.Files;

/// <summary>
/// Reads a file that a user names: a configuration, a secret or a certificate. A wrong path may lead to a dump or a
/// device, so all methods throw an <see cref="IOException"/> beyond one limit.
/// </summary>
internal static class InputFile
{
    const int BytesMax = 64 << 20;

    public static byte[] ReadAllBytes(string path)
    {
        using var file = File.OpenRead(path);
        return ReadAllBytes(file);
    }

    public static byte[] ReadAllBytes(Stream file)
    {
        using var content = new MemoryStream();
        Span<byte> buffer = stackalloc byte[4096];
        // Pipes and devices have no length.
        var length = file.CanSeek ? file.Length : 0;
        while (Math.Max(length, content.Length) <= BytesMax)
        {
            var count = file.Read(buffer);
            if (count == 0)
                return content.ToArray();
            content.Write(buffer[..count]);
        }
        throw new IOException($"the file is larger than {BytesMax >> 20} MiB");
    }

    public static StreamReader OpenText(string path) => new(new MemoryStream(ReadAllBytes(path)));

    public static string ReadAllText(string path)
    {
        using var text = OpenText(path);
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
