using System.Collections.Immutable;
using System.Globalization;
using System.Security.Cryptography;
using System.Text;
using Primacy.Files;

namespace Primacy.Web.Access;

/// <summary>
/// The cookie of the sign-in page, END.ID.SIGNATURE, which is signed with the digest of a token. So every replica
/// accepts it, and it ends with the token. Only sessions that were signed out are stored.
/// </summary>
internal sealed class SessionAuthentication(SignOuts signOuts, TimeProvider time) : IAuthenticationMethod
{
    public const string Cookie = "primacy-session";

    public static readonly TimeSpan Lifetime = TimeSpan.FromHours(12);

    public string Create(AccessToken token) =>
        Signed(token, $"{(time.GetUtcNow() + Lifetime).ToUnixTimeSeconds()}.{RandomNumberGenerator.GetHexString(32)}");

    /// <summary>Ends the session of a request, if it has one, so that no copy of its cookie works.</summary>
    public void End(HttpContext context, AccessOptions options)
    {
        if (Find(context, options) is var (session, _))
            signOuts.Add(session);
    }

    public AuthenticationResult Authenticate(HttpContext context, AccessOptions options) =>
        Find(context, options) is var (_, token)
            ? new AuthenticationResult.Succeeded(token.ToUser("token"))
            : AuthenticationResult.None;

    /// <summary>Returns true if a session, END.ID, ends after a time.</summary>
    public static bool Outlasts(string session, DateTimeOffset time) =>
        long.TryParse(session.Split('.')[0], CultureInfo.InvariantCulture, out var end)
        && end > time.ToUnixTimeSeconds();

    (string Session, AccessToken Token)? Find(HttpContext context, AccessOptions options)
    {
        var cookie = context.Request.Cookies[Cookie] ?? "";
        var session = cookie[..Math.Max(0, cookie.LastIndexOf('.'))];
        return
            Outlasts(session, time.GetUtcNow())
            && !signOuts.Contains(session)
            && options.Tokens.FirstOrDefault(one =>
                CryptographicOperations.FixedTimeEquals(Bytes(Signed(one, session)), Bytes(cookie))
            )
                is { } token
            ? (session, token)
            : null;
    }

    static string Signed(AccessToken token, string session) =>
        $"{session}.{Convert.ToHexString(HMACSHA256.HashData(Bytes(token.Digest), Bytes($"session {session}")))}";

    static byte[] Bytes(string text) => Encoding.UTF8.GetBytes(text);
}

/// <summary>
/// The sessions that were signed out before their end. A file keeps them across restarts. It has no signatures, and
/// therefore no secrets.
/// </summary>
internal sealed partial class SignOuts(TimeProvider time, ILogger<SignOuts> logger)
{
    const string FileName = "primacy.sign-outs";

    /// <summary>Limits the file. The sessions that end first are forgotten first.</summary>
    const int CountMax = 10_000;

    readonly Lock _gate = new();
    ImmutableHashSet<string> _sessions = [];
    string? _path;

    /// <summary>The last end of the sessions whose sign-outs are not known.</summary>
    DateTimeOffset _unknownUntil = DateTimeOffset.UnixEpoch;

    public bool Contains(string session) =>
        Volatile.Read(ref _sessions).Contains(session) || !SessionAuthentication.Outlasts(session, _unknownUntil);

    /// <summary>
    /// Reads the sessions of earlier runs, and stores later ones in the same directory. If they cannot be read, all
    /// earlier sessions end.
    /// </summary>
    /// <param name="stateDirectory">Null if its disk hangs.</param>
    public void Load(string? stateDirectory)
    {
        _path = stateDirectory is null ? null : Path.GetFullPath(Path.Combine(stateDirectory, FileName));
        _unknownUntil = time.GetUtcNow() + SessionAuthentication.Lifetime - TimeSpan.FromSeconds(1);
        UseFile(path =>
        {
            _sessions = Path.Exists(path) ? [.. File.ReadLines(path)] : [];
            _unknownUntil = DateTimeOffset.UnixEpoch;
        });
    }

    /// <summary>The session ends at once, even if the disk hangs.</summary>
    public void Add(string session)
    {
        ImmutableInterlocked.Update(ref _sessions, all => KeepLasting(all.Add(session)));
        lock (_gate)
            UseFile(path => DurableFile.Write(path, Encoding.UTF8.GetBytes(string.Join('\n', _sessions))));
    }

    ImmutableHashSet<string> KeepLasting(IEnumerable<string> sessions) =>
        [
            .. sessions
                .Where(one => SessionAuthentication.Outlasts(one, time.GetUtcNow()))
                .OrderDescending(StringComparer.Ordinal)
                .Take(CountMax),
        ];

    /// <summary>A full disk must not prevent a sign-out.</summary>
    void UseFile(Action<string> use)
    {
        try
        {
            if (_path is not null)
                use(_path);
        }
        catch (Exception fault) when (fault is IOException or UnauthorizedAccessException)
        {
            LogUnusable(_path, fault.Message);
        }
    }

    [LoggerMessage(
        Level = LogLevel.Warning,
        Message = "Using {Path} failed, so sign-outs do not outlast a restart: {Reason}"
    )]
    partial void LogUnusable(string? path, string reason);
}
