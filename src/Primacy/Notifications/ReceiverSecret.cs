using Primacy.Files;

namespace Primacy.Notifications;

/// <summary>
/// A secret from the configuration or a file: a token, a password, a URL with a token in it. Not a record, because
/// those print their members.
/// </summary>
internal sealed class ReceiverSecret
{
    const int LengthMax = 8192;

    readonly string? _file;

    ReceiverSecret(string? value, string? file) => (InlineValue, _file) = (value, file);

    /// <summary>The value in the configuration; null if it is read from a file.</summary>
    public string? InlineValue { get; }

    public static ReceiverSecret Of(string value) => new(value, null);

    /// <summary>
    /// Creates a secret that is read from the file at every use, so that rotating it needs no reload.
    /// </summary>
    public static ReceiverSecret InFile(string path) => new(null, path);

    /// <summary>Reads the value, or returns the reason as a phrase whose subject is the receiver.</summary>
    public bool TryRead(out string value, out string error)
    {
        (value, error) = (InlineValue ?? "", "");
        try
        {
            if (_file is not null)
                value = TextFile.Read(_file).Trim();
            if (value.Length is 0 or > LengthMax || value.Any(char.IsControl))
                error = $"cannot be notified: {_file ?? "its secret"} must be a single line that is not empty";
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            error = $"cannot be notified: reading {InputFile.Show(_file!)} failed: {e.Message}";
        }
        return error.Length == 0;
    }

    public override bool Equals(object? obj) =>
        obj is ReceiverSecret other && other.InlineValue == InlineValue && other._file == _file;

    public override int GetHashCode() => HashCode.Combine(InlineValue, _file);

    public override string ToString() => "***";
}
