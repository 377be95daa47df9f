using System.Net.Security;
using System.Security.Authentication;
using Primacy.Web.Security;

namespace Primacy.Configuration.Yaml;

/// <summary>Reads <c>tls_server_config</c> of a web configuration file.</summary>
internal sealed class TlsSectionReader(MappingReader reader, Problems problems)
{
    /// <summary>The suites that Go supports and considers secure, which have the same names in .NET.</summary>
    static readonly TlsCipherSuite[] Suites =
    [
        TlsCipherSuite.TLS_AES_128_GCM_SHA256,
        TlsCipherSuite.TLS_AES_256_GCM_SHA384,
        TlsCipherSuite.TLS_CHACHA20_POLY1305_SHA256,
        TlsCipherSuite.TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA,
        TlsCipherSuite.TLS_ECDHE_ECDSA_WITH_AES_256_CBC_SHA,
        TlsCipherSuite.TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA,
        TlsCipherSuite.TLS_ECDHE_RSA_WITH_AES_256_CBC_SHA,
        TlsCipherSuite.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256,
        TlsCipherSuite.TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384,
        TlsCipherSuite.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,
        TlsCipherSuite.TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384,
        TlsCipherSuite.TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256,
        TlsCipherSuite.TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256,
    ];

    public TlsOptions? Read()
    {
        var certificate = ReadPem("cert", "cert_file");
        var key = ReadPem("key", "key_file");
        var authorities = ReadPem("client_ca", "client_ca_file");
        var clients = ReadClients(authorities is { });
        var names = ReadNames(clients);
        var protocols = ReadProtocols();
        string[] suites = [.. ReadSuites()];
        ReportUnsupported();
        if (
            certificate is null
            && key is null
            && authorities is null
            && reader.TakeOptional("client_auth_type") is null
        )
        {
            // As in Prometheus exporters, where such a section leaves TLS off.
            problems.Warn(reader.At, "'tls_server_config' has no 'cert_file' and 'key_file', so TLS is off");
            return null;
        }
        if (certificate is null)
            problems.Add(reader.At, "'cert_file' or 'cert' is required");
        if (key is null)
            problems.Add(reader.At, "'key_file' or 'key' is required");
        if (certificate is null || key is null)
            return null;
        var options = new TlsOptions
        {
            Certificate = certificate,
            Key = key,
            ClientCertificates = clients,
            ClientAuthorities = authorities,
            ClientNames = [.. names],
            Protocols = protocols,
            CipherSuites = [.. suites],
        };
        Validate(options, reader.At);
        return options;
    }

    /// <summary>Loads the certificates now, so that errors do not appear at the first handshake.</summary>
    void Validate(TlsOptions options, SourceLocation at)
    {
        try
        {
            ServerTls.Make(options, TlsFiles.Read(options));
        }
        catch (WebOptionsException fault)
        {
            problems.Add(at, fault.Message);
        }
        catch (PlatformNotSupportedException)
        {
            problems.Add(at, "'cipher_suites' is not supported on this system: remove it");
        }
    }

    PemSource? ReadPem(string inline, string file)
    {
        var (text, path) = (reader.TakeOptional(inline), reader.TakeOptional(file));
        if (text is { } && path is { })
            problems.Add(text.At, $"'{inline}' and '{file}' are mutually exclusive");
        return path is { } ? PemSource.FromFile(reader.ToPath(path)!)
            : text is { } ? PemSource.FromText(text.Value)
            : null;
    }

    ClientCertificateMode ReadClients(bool hasAuthorities)
    {
        var (setting, modes) = (reader.TakeOptional("client_auth_type"), Enum.GetNames<ClientCertificateMode>());
        ClientCertificateMode? clients = setting?.Value switch
        {
            null => ClientCertificateMode.NoClientCert,
            // The former name of RequireAnyClientCert.
            "RequireClientCert" => ClientCertificateMode.RequireAnyClientCert,
            var name => modes.Contains(name) ? Enum.Parse<ClientCertificateMode>(name) : null,
        };
        if (clients is null)
            problems.Add(
                setting!.At,
                $"'client_auth_type' must be one of {string.Join(", ", modes)}, got '{setting.Value}'"
            );
        else if (hasAuthorities && clients is ClientCertificateMode.NoClientCert)
            problems.Add(
                (setting?.At) ?? reader.At,
                "'client_ca_file' requires 'client_auth_type: RequireAndVerifyClientCert'"
            );
        return clients ?? ClientCertificateMode.NoClientCert;
    }

    List<string> ReadNames(ClientCertificateMode clients)
    {
        var names = Texts("client_allowed_sans");
        if (
            names.Count > 0
            && clients
                is not (ClientCertificateMode.RequireAnyClientCert or ClientCertificateMode.RequireAndVerifyClientCert)
        )
            problems.Add(
                names[0].At,
                "'client_allowed_sans' requires 'client_auth_type: RequireAndVerifyClientCert' or RequireAnyClientCert"
            );
        return [.. names.Select(name => name.Value)];
    }

    SslProtocols ReadProtocols()
    {
        var (min, max) = (reader.TakeOptional("min_version"), reader.TakeOptional("max_version"));
        var from = Version(min, "min_version") ?? SslProtocols.Tls12;
        var to = Version(max, "max_version") ?? SslProtocols.Tls13;
        if (from > to)
            problems.Add((min ?? max)!.At, "'min_version' must not be higher than 'max_version'");
        return from | to;
    }

    SslProtocols? Version(Setting? setting, string key)
    {
        switch (setting?.Value)
        {
            case null:
                return null;
            case "TLS12":
                return SslProtocols.Tls12;
            case "TLS13":
                return SslProtocols.Tls13;
            case "TLS10" or "TLS11":
                problems.Add(
                    setting.At,
                    $"{setting.Value} is insecure and not supported: '{key}' must be TLS12 or TLS13"
                );
                return null;
            default:
                problems.Add(setting.At, $"'{key}' must be TLS12 or TLS13, got '{setting.Value}'");
                return null;
        }
    }

    IEnumerable<string> ReadSuites()
    {
        foreach (var name in Texts("cipher_suites"))
        {
            if (Array.Exists(Suites, suite => suite.ToString() == name.Value))
                yield return name.Value;
            else
                problems.Add(
                    name.At,
                    $"unsupported cipher suite '{name.Value}'."
                        + Spelling.Suggest(name.Value, Suites.Select(one => one.ToString()))
                );
        }
    }

    /// <summary>Reports settings that .NET does not support.</summary>
    void ReportUnsupported()
    {
        if (
            reader.TakeOptional("prefer_server_cipher_suites") is { } order
            && YamlBoolean.Parse(order.Value) is not true
        )
            problems.Add(order.At, "'prefer_server_cipher_suites' is always true: remove it");
        if (Texts("curve_preferences") is [var curve, ..])
            problems.Add(
                curve.At,
                "'curve_preferences' is not supported: remove it, or set Groups in the system's openssl.cnf"
            );
    }

    List<Setting> Texts(string key)
    {
        var item = reader.Take(key);
        var texts = (item as YamlNode.Sequence)?.ToSettings();
        if (texts is null && !MappingReader.IsEmpty(item))
            problems.Add(item.At, $"'{key}' must be a list of single values");
        return texts ?? [];
    }
}
