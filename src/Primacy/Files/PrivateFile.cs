namespace Primacy.Files;

internal static class PrivateFile
{
    public const UnixFileMode Mode = UnixFileMode.UserRead | UnixFileMode.UserWrite;

    /// <summary>Creates a file without a buffer, which only its owner can read.</summary>
    public static FileStream Create(string path, FileMode mode = FileMode.CreateNew, long preallocatedBytes = 0)
    {
        var options = new FileStreamOptions
        {
            Mode = mode,
            Access = FileAccess.Write,
            BufferSize = 0,
            PreallocationSize = preallocatedBytes,
        };
        if (!OperatingSystem.IsWindows())
            options.UnixCreateMode = Mode;
        return new FileStream(path, options);
    }
}
