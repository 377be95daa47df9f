using Primacy.Files;

namespace Primacy.Web.Security;

/// <summary>
/// The current web configuration file. Like Prometheus, it is read for every request and handshake, so that changed
/// certificates and users take effect at once. Contents are compared, since Kubernetes replaces files without changing
/// their time. An invalid file is ignored.
/// </summary>
internal sealed partial class WebConfigFile(WebConfigSource source, ILogger<WebConfigFile> logger)
{
    readonly Lock _gate = new();
    byte[] _content = source.Content;
    WebOptions _options = source.Options;
    string _unreadable = "";

    public WebOptions GetOptions()
    {
        lock (_gate)
        {
            if (Content() is { } content && !content.AsSpan().SequenceEqual(_content))
                Take(content);
            return _options;
        }
    }

    void Take(byte[] content)
    {
        // Also if it is invalid, so that errors are logged once.
        _content = content;
        var (options, errors) = source.Read(content);
        if (options is null)
        {
            foreach (var error in errors)
                LogWrong(error);
            LogRefused(source.Path);
            return;
        }
        if (RemovesLogin(options))
        {
            LogWouldOpen(source.Path);
            return;
        }
        if (options.Tls is null != _options.Tls is null || options.HasHttp2 != _options.HasHttp2)
            LogNeedsRestart(source.Path);
        // A running listener can neither switch TLS on nor off.
        _options = options with
        {
            Tls = _options.Tls is null ? null : options.Tls ?? _options.Tls,
        };
        LogTaken(source.Path);
    }

    /// <summary>A partly written file can be valid, and lack the users or the client certificates.</summary>
    bool RemovesLogin(WebOptions next) =>
        (_options.Users.Count > 0 && next.Users.Count == 0)
        || (
            _options.Tls is { ClientCertificates: not ClientCertificateMode.NoClientCert }
            && next.Tls is { ClientCertificates: ClientCertificateMode.NoClientCert }
        );

    byte[]? Content()
    {
        try
        {
            var content = InputFile.ReadAllBytes(source.Path, InputFile.SettingsBytesMax);
            _unreadable = "";
            return content;
        }
        catch (Exception fault) when (fault is IOException or UnauthorizedAccessException)
        {
            if (_unreadable != fault.Message)
                LogUnreadable(source.Path, fault.Message);
            _unreadable = fault.Message;
            return null;
        }
    }

    [LoggerMessage(Level = LogLevel.Information, Message = "{File}: changes loaded")]
    partial void LogTaken(string file);

    [LoggerMessage(
        Level = LogLevel.Warning,
        Message = "{File}: switching TLS or HTTP/2 on or off takes effect after a restart"
    )]
    partial void LogNeedsRestart(string file);

    [LoggerMessage(
        Level = LogLevel.Error,
        Message = "{File} removes the login, which needs a restart; the previous configuration stays in use"
    )]
    partial void LogWouldOpen(string file);

    [LoggerMessage(Level = LogLevel.Error, Message = "{Error}")]
    partial void LogWrong(string error);

    [LoggerMessage(Level = LogLevel.Error, Message = "{File} is invalid, the previous configuration stays in use")]
    partial void LogRefused(string file);

    [LoggerMessage(
        Level = LogLevel.Error,
        Message = "Reading {File} failed, the previous configuration stays in use: {Reason}"
    )]
    partial void LogUnreadable(string file, string reason);
}

/// <summary>The web configuration file, which is read again whenever it may have changed.</summary>
/// <param name="Content">The content at the start.</param>
/// <param name="Options">The options in that content.</param>
/// <param name="Read">Parses new content; returns errors instead of options if it is invalid.</param>
internal sealed record WebConfigSource(
    string Path,
    byte[] Content,
    WebOptions Options,
    Func<byte[], (WebOptions? Options, IReadOnlyList<string> Errors)> Read
)
{
    /// <summary>The path identifies the file; its current content does not matter.</summary>
    public bool Equals(WebConfigSource? other) => Path == other?.Path;

    public override int GetHashCode() => Path.GetHashCode(StringComparison.Ordinal);

    public override string ToString() => Path;
}
