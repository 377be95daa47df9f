using System.Buffers;
using System.Text;
using System.Text.Json;

namespace Primacy.Export.Writing;

/// <summary>A file of exported rows. Its errors differ from those of the network, which only leave a gap.</summary>
internal sealed class ExportFile(ExportDirectory directory, string name, string extension) : IDisposable
{
    readonly ArrayBufferWriter<byte> _line = new();
    StreamWriter? _writer;
    Utf8JsonWriter? _json;

    /// <summary>Writes a line. The first one creates the file.</summary>
    public void WriteLine(string line) => Write(line, static (writer, text) => writer.WriteLine(text));

    public void WriteLine(StringBuilder line) => Write(line, static (writer, text) => writer.WriteLine(text));

    /// <summary>Writes an object on one line, in a file that has no other lines.</summary>
    public void WriteLine(Action<Utf8JsonWriter> properties)
    {
        _line.ResetWrittenCount();
        (_json ??= new(_line, RowJson.Options)).Reset();
        _json.WriteStartObject();
        properties(_json);
        _json.WriteEndObject();
        _json.Flush();
        _line.Write("\n"u8);
        Write(_line, static (writer, line) => writer.BaseStream.Write(line.WrittenSpan));
    }

    void Write<T>(T content, Action<StreamWriter, T> write)
    {
        try
        {
            write(_writer ??= directory.CreateFile(name, extension), content);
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
            _json?.Dispose();
            _writer?.Dispose();
        }
        catch (IOException e)
        {
            throw new ExportException(e);
        }
    }
}

/// <summary>A file of an export could not be written, and may end in the middle of a line.</summary>
internal sealed class ExportException(Exception cause) : IOException(cause.Message, cause);
