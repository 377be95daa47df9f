using System.Net;
using Primacy.Evidence;
using Primacy.Files;

namespace Primacy.Hooks;

/// <summary>The REST API of the Patroni on this host, reached with the certificates that patronictl uses.</summary>
internal sealed record PatroniApi(Uri Url, ClientTls Tls)
{
    static readonly TimeSpan Timeout = TimeSpan.FromSeconds(20);

    /// <summary>The options with which <c>primacy guard</c> reaches it.</summary>
    public IEnumerable<string> Options =>
        new (string Name, string? Value)[]
        {
            ("--patroni", Url.GetLeftPart(UriPartial.Authority)),
            ("--ca", Tls.AuthorityFile),
            ("--cert", Tls.CertificateFile),
            ("--key", Tls.KeyFile),
        }
            .Where(one => one.Value is not null)
            .SelectMany(one => new[] { one.Name, one.Value! });

    public static PatroniApi Of(PatroniConfiguration patroni)
    {
        var (listen, isTls) = (
            patroni.GetText("restapi", "listen"),
            patroni.GetText("restapi", "certfile") is not null
        );
        // A certificate has the name under which the other members know this one.
        var address = (isTls ? patroni.GetText("restapi", "connect_address") : null) ?? listen ?? "";
        var at = address.LastIndexOf(':');
        var (host, port) = at < 0 ? (address, "8008") : (address[..at].Trim('[', ']'), address[(at + 1)..]);
        host = isTls && host is "localhost" ? host : ServerAddress.FindLocalHost(host is "" ? "*" : host) ?? host;
        host = host.Contains(':', StringComparison.Ordinal) ? $"[{host}]" : host;
        if (address is "" || !Uri.TryCreate($"http{(isTls ? "s" : "")}://{host}:{port}", UriKind.Absolute, out var url))
            throw new HookException($"restapi.listen in {patroni.Path} must be HOST:PORT, got '{address}'");
        if (!isTls)
            return new(url, ClientTls.None);
        var authority = patroni.GetPath("ctl", "cacert") ?? patroni.GetPath("restapi", "cafile");
        var client = patroni.GetText("ctl", "certfile") is null ? "restapi" : "ctl";
        return patroni.GetText("restapi", "verify_client") is "required"
            ? new(url, new(authority, patroni.GetPath(client, "certfile"), patroni.GetPath(client, "keyfile")))
            : new(url, new(authority));
    }

    /// <summary>Returns the members whose Patroni runs.</summary>
    public async Task<List<(string Name, ServerAddress Address)>> ListMembersAsync(
        Account owner,
        CancellationToken cancellation
    )
    {
        // The server's user often owns the configuration, and must not make root use a key that is only root's.
        foreach (var file in new[] { Tls.AuthorityFile, Tls.CertificateFile, Tls.KeyFile }.OfType<string>())
        {
            if (!await owner.SucceedsAsync("""[ -r "$1" ]""", file, cancellation))
                throw new HookException(
                    $"the guard needs {InputFile.Show(file)} for Patroni's REST API: let {owner.Name} read it"
                );
        }
        using var client = new PatroniHttpClient(new() { Urls = [Url], Tls = Tls });
        try
        {
            var (_, cluster, _) = await client
                .GetAsync(Url, "cluster", PatroniJson.Default.PatroniClusterResponse, cancellation)
                .WaitAsync(Timeout, cancellation);
            return
            [
                .. (cluster.Members ?? [])
                    .OfType<PatroniMember>()
                    .Select(one => (Name: one.Name ?? "", Address: AddressOf(one))),
            ];
        }
        catch (Exception fault) when (fault is ManagerClientException or TimeoutException)
        {
            var reason = fault is TimeoutException ? "does not respond" : fault.Message;
            var remedy = Url.Scheme == Uri.UriSchemeHttps ? ". Its certificates are those of the section 'ctl'" : "";
            throw new HookException($"the guard takes the members from Patroni, and {Url} {reason}{remedy}", fault);
        }
    }

    static ServerAddress AddressOf(PatroniMember member) =>
        Uri.CheckHostName(member.Host) is UriHostNameType.Unknown || member.Port is < 1 or > IPEndPoint.MaxPort
            ? throw new HookException(
                $"Patroni lists '{member.Name}' without a valid address: check its postgresql.connect_address"
            )
            : new(member.Host!, $"{member.Port ?? 5432}");
}
