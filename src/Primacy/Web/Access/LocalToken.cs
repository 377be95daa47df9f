using System.Net;
using System.Security.Cryptography;
using System.Text;
using Primacy.Files;

namespace Primacy.Web.Access;

/// <summary>
/// The token of commands on the service's own host. Each start writes a new one into the state directory. It has all
/// privileges, because only root and the service's account can read it, and both can read every secret of the service.
/// </summary>
internal sealed class LocalToken : IAuthenticationMethod
{
    public const string FileName = "primacy.token";

    const string Name = "local";
    const int HexDigits = 64;

    volatile AccessToken? _token;

    /// <summary>The path of the file; null if it is not written.</summary>
    public string? FilePath { get; private set; }

    /// <summary>Writes a token of the form SECRET@ADDRESS, so that commands send it to that address only.</summary>
    public void Create(string stateDirectory, IPEndPoint listener)
    {
        var path = Path.GetFullPath(Path.Combine(stateDirectory, FileName));
        var text = $"{RandomNumberGenerator.GetHexString(HexDigits)}@{listener}";
        File.Delete(path);
        using (var file = PrivateFile.Create(path))
            file.Write(Encoding.ASCII.GetBytes(text));
        _token = new(Name, AccessToken.DigestOf(text), Permission.Approve);
        FilePath = path;
    }

    /// <summary>Returns the token in a state directory; null if it is unreadable or for another service.</summary>
    public static string? Find(string stateDirectory, Uri service)
    {
        try
        {
            var text = File.ReadAllText(Path.Combine(stateDirectory, FileName));
            return IPEndPoint.TryParse(text.Split('@')[^1], out var listener) && Reaches(service, listener)
                ? text
                : null;
        }
        catch (Exception fault) when (fault is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }

    /// <summary>Only one service can listen on an address, so all but the newest of its tokens are stale.</summary>
    public static string? FindNewest(IEnumerable<string> stateDirectories, Uri service) =>
        stateDirectories
            .Select(directory => (Directory: directory, Token: Find(directory, service)))
            .Where(found => found.Token is not null)
            .OrderByDescending(found => File.GetLastWriteTimeUtc(Path.Combine(found.Directory, FileName)))
            .Select(found => found.Token)
            .FirstOrDefault();

    public AuthenticationResult Authenticate(HttpContext context, AccessOptions options) =>
        _token is { } token
        && BearerTokenAuthentication.TokenOf(context) is { } secret
        && IsFromOwnHost(context.Connection)
        && token.Matches(AccessToken.DigestOf(secret))
            ? new AuthenticationResult.Succeeded(token.ToUser("token"))
            : AuthenticationResult.None;

    /// <summary>Names do not count: "localhost" also stands for ::1, where another local user could listen.</summary>
    static bool Reaches(Uri service, IPEndPoint listener)
    {
        var isWildcard = listener.Address.Equals(IPAddress.Any) || listener.Address.Equals(IPAddress.IPv6Any);
        return service.Port == listener.Port
            && IPAddress.TryParse(service.Host, out var address)
            && address.Equals(isWildcard ? IPAddress.Loopback : listener.Address);
    }

    /// <summary>A client of the <see cref="LocalSocket"/> has no IP address.</summary>
    static bool IsFromOwnHost(ConnectionInfo connection) =>
        connection.RemoteIpAddress is not { } client
        || IPAddress.IsLoopback(client)
        || client.Equals(connection.LocalIpAddress);
}
