using System.Security.Cryptography;
using Primacy.Files;

namespace Primacy.Storage;

/// <summary>
/// A file that keeps disk space for the decisions about repairs. It is released in small pieces, because whatever has
/// filled the disk takes the part that a decision leaves. Not thread-safe.
/// </summary>
internal sealed class DiskReserve(string directory)
{
    const int PieceBytes = 64 << 10;
    const int TotalBytes = 64 * PieceBytes;

    readonly string _path = Path.Combine(directory, "primacy.reserve");
    bool _isComplete;

    public bool HasSpace => new FileInfo(_path) is { Exists: true, Length: > 0 };

    /// <summary>Completes the reserve, unless that would leave the journal less space than the reserve has.</summary>
    public void Fill()
    {
        try
        {
            if (_isComplete || new DriveInfo(directory).AvailableFreeSpace < 2 * TotalBytes)
                return;
            using var file = PrivateFile.Create(_path, FileMode.Append);
            // A file system that compresses would keep no space for zeros.
            while (file.Length < TotalBytes)
                file.Write(RandomNumberGenerator.GetBytes(PieceBytes));
            _isComplete = true;
        }
        catch (Exception fault) when (fault is IOException or UnauthorizedAccessException)
        {
            // The next write to the journal tries again.
        }
    }

    /// <summary>Frees one piece; false if none is left.</summary>
    public bool TryRelease()
    {
        _isComplete = false;
        try
        {
            using var file = new FileStream(_path, FileMode.Open, FileAccess.Write);
            if (file.Length == 0)
                return false;
            file.SetLength(Math.Max(0, file.Length - PieceBytes));
            return true;
        }
        catch (Exception fault) when (fault is IOException or UnauthorizedAccessException)
        {
            return false;
        }
    }
}
