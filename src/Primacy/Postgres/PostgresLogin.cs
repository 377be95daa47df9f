using System.Buffers.Binary;
using System.Buffers.Text;
using System.Net.Security;
using System.Security.Cryptography;
using System.Text;
using Primacy.Topology;

namespace Primacy.Postgres;

/// <summary>
/// Answers the authentication request of a server, if the settings allow its method. A server gets one request: after
/// it, only the acceptance or the rejection may follow.
/// </summary>
internal sealed class PostgresLogin(PostgresConnection connection, ConnectionSettings settings)
{
    /// <summary>The data of the request that was read last.</summary>
    ReadOnlySpan<byte> Data => connection.Message.Span[sizeof(int)..];

    /// <summary>Whether the server has requested credentials, and so has accepted this kind of connection.</summary>
    public bool IsRequested { get; private set; }

    /// <summary>Logs in, and waits until the server is ready for queries.</summary>
    public async Task RunAsync(CancellationToken cancellation)
    {
        var request = await ReadRequestAsync();
        IsRequested = true;
        CheckAllowed(MethodOf(request));
        if (request is not Request.Ok)
        {
            await (
                request switch
                {
                    Request.ClearText => SendClearTextAsync(),
                    Request.Md5 => SendMd5Async(),
                    Request.Sasl => ExchangeScramAsync(cancellation),
                    _ => LogInWithKerberosAsync(cancellation),
                }
            );
            await ExpectAsync(Request.Ok);
        }
        while (await ReadMessageAsync() is var type and not 'Z')
        {
            // Settings of the server, and the key for cancelling queries.
            if (type is not ('S' or 'K'))
                throw MessageFraming.UnexpectedMessage(type);
            if (type is 'K' && BinaryPrimitives.TryReadInt32BigEndian(connection.Message.Span, out var process))
                connection.ProcessId = process;
            if (type is 'S' && ReadServerMajor(connection.Message.Span) is { } major)
                connection.ServerMajor = major;
        }
    }

    static int? ReadServerMajor(ReadOnlySpan<byte> setting)
    {
        var name = "server_version\0"u8;
        return setting.StartsWith(name) && Utf8Parser.TryParse(setting[name.Length..], out int major, out _)
            ? major
            : null;
    }

    static AuthenticationMethods MethodOf(Request request) =>
        request switch
        {
            Request.Ok => AuthenticationMethods.None,
            Request.ClearText => AuthenticationMethods.Password,
            Request.Md5 => AuthenticationMethods.MD5,
            Request.Gss => AuthenticationMethods.GSS,
            Request.Sspi => AuthenticationMethods.SSPI,
            Request.Sasl => AuthenticationMethods.ScramSHA256,
            _ => throw Failure($"the server requests authentication method {(int)request}, which is not supported"),
        };

    void CheckAllowed(AuthenticationMethods method)
    {
        if (settings.RequiresClientCertificate && !connection.HasSentCertificate)
            throw Failure("sslcertmode is require, but the server has requested no certificate, or none is configured");
        var lacksBinding =
            settings.ChannelBinding is ChannelBinding.Require && method is not AuthenticationMethods.ScramSHA256;
        if (lacksBinding || !settings.RequireAuth.HasFlag(method))
            throw Failure(
                method is AuthenticationMethods.Password
                    ? "the server requests the password in clear text, which is not allowed for it"
                    : "the server requests an authentication method that channel_binding or require_auth excludes"
            );
    }

    Task SendClearTextAsync()
    {
        var password = GetPassword();
        if (!settings.IsServerVerified)
            ClearTextLogins.Add(settings);
        return SendAsync(Encoding.UTF8.GetBytes($"{password}\0"));
    }

    Task SendMd5Async()
    {
        if (settings.Md5Refusal is { } refusal)
            throw Failure(refusal);
        var stored = Convert.ToHexStringLower(MD5.HashData(Encoding.UTF8.GetBytes(GetPassword() + settings.User)));
        var salted = Convert.ToHexStringLower(MD5.HashData([.. Encoding.ASCII.GetBytes(stored), .. Data]));
        return SendAsync(Encoding.ASCII.GetBytes($"md5{salted}\0"));
    }

    async Task ExchangeScramAsync(CancellationToken cancellation)
    {
        var offered = Encoding.UTF8.GetString(Data).Split('\0', StringSplitOptions.RemoveEmptyEntries);
        var scram = new ScramExchange(offered, settings.ChannelBinding, connection.ServerCertificate)
        {
            // PostgreSQL's default, for a server that is not trusted with a weak hash.
            IterationsMin = settings.Md5Refusal is null ? 1 : 4096,
        };
        var password = SaslPrep.Prepare(GetPassword());
        FrontendMessages.SaslInitialResponse(connection.Output, scram.Mechanism, scram.ClientFirst);
        await connection.SendAsync();
        await ExpectAsync(Request.SaslContinue);
        var proof = await scram.CreateClientFinalAsync(Encoding.UTF8.GetString(Data), password, cancellation);
        await SendAsync(Encoding.UTF8.GetBytes(proof));
        await ExpectAsync(Request.SaslFinal);
        scram.VerifyServerFinal(Data);
    }

    async Task LogInWithKerberosAsync(CancellationToken cancellation)
    {
        try
        {
            await ExchangeKerberosAsync(cancellation);
        }
        catch (Exception e) when (e is TypeInitializationException or NotSupportedException)
        {
            throw Failure("the server requests Kerberos, but libgssapi_krb5 is not installed");
        }
    }

    async Task ExchangeKerberosAsync(CancellationToken cancellation)
    {
        var service = $"postgres/{settings.ServerName}";
        using var kerberos = new NegotiateAuthentication(
            new NegotiateAuthenticationClientOptions
            {
                Package = "Kerberos",
                TargetName = service,
                RequireMutualAuthentication = true,
            }
        );
        byte[] received = [];
        while (true)
        {
            // The system's library blocks while it asks the key distribution center.
            var (token, status) = await Task.Run(() => (kerberos.GetOutgoingBlob(received, out var code), code))
                .WaitAsync(cancellation);
            if (
                status
                is not (NegotiateAuthenticationStatusCode.Completed or NegotiateAuthenticationStatusCode.ContinueNeeded)
            )
                throw Failure($"the server requests Kerberos, but there is no usable ticket for {service} ({status})");
            if (token is { Length: > 0 })
                await SendAsync(token);
            if (status is NegotiateAuthenticationStatusCode.Completed)
                return;
            await ExpectAsync(Request.GssContinue);
            received = Data.ToArray();
        }
    }

    string GetPassword()
    {
        if (settings.PasswordRefusal is { } refusal)
            throw Failure(refusal);
        var password =
            settings.Password
            ?? (settings.PasswordFile is { } file ? CredentialFiles.ReadPassword(file) : PassFile.Find(settings));
        return string.IsNullOrEmpty(password)
            ? throw Failure("the server requires a password, but none is configured")
            : password;
    }

    Task SendAsync(byte[] response)
    {
        FrontendMessages.AuthenticationResponse(connection.Output, response);
        return connection.SendAsync();
    }

    async Task ExpectAsync(Request expected)
    {
        if (await ReadRequestAsync() != expected)
            throw Failure("the server did not complete the authentication that it had requested");
    }

    async Task<Request> ReadRequestAsync()
    {
        var type = await ReadMessageAsync();
        return type is 'R' && connection.Message.Length >= sizeof(int)
            ? (Request)BinaryPrimitives.ReadInt32BigEndian(connection.Message.Span)
            : throw MessageFraming.UnexpectedMessage(type);
    }

    /// <summary>Skips notices and the list of supported protocol options, and throws errors.</summary>
    async Task<char> ReadMessageAsync()
    {
        char type;
        do type = await connection.ReadMessageAsync();
        while (type is 'N' or 'v');
        if (type is not 'E')
            return type;
        var error = ServerErrorException.Parse(connection.Message.Span, isLogin: true);
        // As psql does, because this file is used without being configured.
        throw error.SqlState is SqlStates.InvalidPassword && settings is { Password: null, PasswordFile: null }
            ? Failure($"{error.MessageText}; the password is from {PassFile.PathOf(settings)}")
            : error;
    }

    static ConnectionFailureException Failure(string reason) => new(ProbeFailure.Authentication, reason);

    enum Request
    {
        Ok = 0,
        ClearText = 3,
        Md5 = 5,
        Gss = 7,
        GssContinue = 8,
        Sspi = 9,
        Sasl = 10,
        SaslContinue = 11,
        SaslFinal = 12,
    }
}
