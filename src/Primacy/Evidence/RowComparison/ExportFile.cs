namespace Primacy.Evidence.RowComparison;

/// <summary>A file of exported rows. Its errors differ from those of the network, which only leave a gap.</summary>
internal sealed class ExportFile(ExportDirectory directory, string name, string extension) : IDisposable
{
    StreamWriter? _writer;

    /// <summary>Writes a line. The first one creates the file.</summary>
    public void WriteLine(string line)
    {
        try
        {
            (_writer ??= directory.CreateFile(name, extension)).WriteLine(line);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new ExportException(e);
        }
    }

    public void Dispose()
    {
        try
        {
            _writer?.Dispose();
        }
        catch (IOException e)
        {
            throw new ExportException(e);
        }
    }
}

/// <summary>A file of an export could not be written, and may end in the middle of a statement.</summary>
internal sealed class ExportException(Exception cause) : IOException(cause.Message, cause);
