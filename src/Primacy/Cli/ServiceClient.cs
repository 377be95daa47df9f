using System.CommandLine;
using System.CommandLine.Parsing;
using System.Net;
using System.Net.Http.Headers;
using System.Net.Sockets;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Primacy.Configuration;
using Primacy.Files;
using Primacy.Notifications.Http;
using Primacy.Web.Access;
using Primacy.Web.Api;

namespace Primacy.Cli;

/// <summary>Sends requests to the API of a running service.</summary>
/// <param name="url">The address of the service; null for that of the shared option.</param>
internal sealed class ServiceClient(CommandCall call, Uri? url = null)
{
    /// <summary>Prints the response of a GET request in the selected format, and returns the exit code.</summary>
    public Task<int> ShowAsync<T>(string path, JsonTypeInfo<T> type, Action<ConsoleOutput, T> write)
        where T : class => ShowAsync(ServiceRequest.Get(path), type, write);

    /// <summary>Sends a request and prints the response in the selected format. Returns the exit code.</summary>
    public async Task<int> ShowAsync<T>(ServiceRequest request, JsonTypeInfo<T> type, Action<ConsoleOutput, T> write)
        where T : class
    {
        if (await RequestAsync(request, type) is not { } answer)
            return ExitCodes.Failed;
        call.Show(answer, type, write);
        return ExitCodes.Success;
    }

    /// <summary>Returns the response of a GET request; null after printing an error.</summary>
    public Task<T?> GetAsync<T>(string path, JsonTypeInfo<T> type)
        where T : class => RequestAsync(ServiceRequest.Get(path), type);

    /// <summary>Returns the response; null after printing an error.</summary>
    public Task<T?> RequestAsync<T>(ServiceRequest request, JsonTypeInfo<T> type)
        where T : class =>
        SendAsync(
            request,
            async (body, stop) =>
                await JsonSerializer.DeserializeAsync(body, type, stop) ?? throw new JsonException("null")
        );

    /// <summary>Returns the response as text; null after printing an error.</summary>
    public Task<string?> RequestTextAsync(ServiceRequest request) =>
        SendAsync(request, (body, stop) => new StreamReader(body).ReadToEndAsync(stop));

    /// <summary>Returns what is read from the response; null after printing an error.</summary>
    public async Task<T?> SendAsync<T>(ServiceRequest request, Func<Stream, CancellationToken, Task<T>> read)
        where T : class
    {
        var (error, cancellation) = (request.Errors ?? call.Error, call.Cancellation);
        var service = url ?? call.GetRequiredValue(SharedOptions.Url);
        var local = ServiceConnection.FindSocket(call.Arguments, service);
        var name = local?.ToString() ?? $"{service}";
        using var client = ServiceConnection.Connect(call.Arguments, service, local, request.Timeout);
        client.DefaultRequestHeaders.Authorization ??= ServiceToken.GetAuthorization(call.Arguments, service);
        try
        {
            using var message = request.ToMessage(service);
            using var response = await client.SendAsync(message, request.Completion, cancellation);
            if (response.StatusCode == HttpStatusCode.OK)
            {
                await using var body = await response.Content.ReadAsStreamAsync(cancellation);
                return await read(body, cancellation);
            }
            await ReportErrorAsync(response, name, local is null ? service : null, request.Path, error);
        }
        catch (HttpRequestException e) when (e.InnerException is SocketException refused)
        {
            error.WriteLine(
                $"primacy: cannot connect to {name}: {refused.Message}. Start the service with "
                    + "'systemctl start primacy' or 'primacy watch', or set --url."
            );
        }
        catch (HttpRequestException e)
        {
            var hint = e switch
            {
                _ when e.GetBaseException() is UntrustedServerException untrusted => untrusted.LacksAuthority
                    ? ". Use --ca if the certificate is signed by a private certificate authority."
                    : "",
                _ when ClientTls.MayLackCertificate(service, e) => call.GetValue(ServiceConnection.Certificate) is null
                    ? " Use --cert if the service requires client certificates."
                    : " The service may have rejected the client certificate.",
                { HttpRequestError: HttpRequestError.ResponseEnded } =>
                    " If the service uses TLS, set --url https://HOST:PORT.",
                _ => "",
            };
            error.WriteLine($"primacy: request to {name} failed: {e.GetBaseException().Message}{hint}");
        }
        catch (JsonException)
        {
            error.WriteLine($"primacy: the response of {name} is not from Primacy's API: check --url");
        }
        catch (OperationCanceledException) when (!cancellation.IsCancellationRequested)
        {
            error.WriteLine($"primacy: {name} did not respond within {request.Timeout.TotalSeconds:F0} s");
        }
        return null;
    }

    /// <summary>
    /// Prints the errors of the response. A response without errors in Primacy's format is probably from another
    /// server.
    /// </summary>
    /// <param name="web">The address for links to the manual; null for a socket.</param>
    async Task ReportErrorAsync(HttpResponseMessage response, string name, Uri? web, string path, TextWriter error)
    {
        var errors = Errors(await response.Content.ReadAsStringAsync(call.Cancellation));
        var manual = $" {web?.GetComponents(UriComponents.SchemeAndServer, UriFormat.UriEscaped)}/docs/";
        foreach (var message in errors)
            error.WriteLine($"primacy: {message.Replace(" /docs/", manual, StringComparison.Ordinal)}");
        if (response.StatusCode is HttpStatusCode.Unauthorized)
            error.WriteLine($"primacy: {ServiceToken.HowTo}");
        if (errors.Count == 0)
            error.WriteLine(
                $"primacy: {name} returned status {(int)response.StatusCode} for {path}: "
                    + "check that --url is a Primacy service"
            );
    }

    public static IReadOnlyList<string> Errors(string body)
    {
        try
        {
            return JsonSerializer.Deserialize(body, ApiJson.Compact.ErrorReport)?.Errors ?? [];
        }
        catch (JsonException)
        {
            return [];
        }
    }
}

/// <summary>Options for the connection to a service that uses TLS or authentication.</summary>
internal static class ServiceConnection
{
    static readonly Option<string?> PasswordFile = new("--password-file")
    {
        Description = "Read the password for the user in --url, such as https://alice@watcher:9432, from this file.",
        HelpName = "FILE",
    };

    static readonly Option<string?> Authority = new("--ca")
    {
        Description = "Trust these root certificates for https://. Default: those of the system.",
        HelpName = "FILE",
    };

    public static readonly Option<string?> Certificate = new("--cert")
    {
        Description = "Use this client certificate (PEM, with its chain).",
        HelpName = "FILE",
    };

    static readonly Option<string?> Key = new("--key")
    {
        Description = "Read the private key of --cert from this file. Default: the file of --cert.",
        HelpName = "FILE",
        Validators = { RequireCertificate },
    };

    /// <summary>The options of every command that queries a service.</summary>
    public static IReadOnlyList<Option> Options { get; } =
    [SharedOptions.Url, PasswordFile, Authority, Certificate, Key, ServiceToken.FileOption];

    /// <summary>
    /// Returns the socket that a command uses instead of the URL; null if there is none. A given token may be for
    /// another service at the default address, such as one behind a tunnel.
    /// </summary>
    public static LocalSocket? FindSocket(ParseResult arguments, Uri service) =>
        SharedOptions.IsDefault(service) && !KubectlPlugin.Handles(arguments) && !ServiceToken.IsGiven(arguments)
            ? LocalSocket.Find(ServiceToken.StateDirectories)
            : null;

    public static ClientTls ReadTls(ParseResult arguments) =>
        new(arguments.GetValue(Authority), arguments.GetValue(Certificate), arguments.GetValue(Key));

    /// <param name="local">The result of <see cref="FindSocket"/>.</param>
    /// <exception cref="IOException">A file cannot be used.</exception>
    public static HttpClient Connect(
        ParseResult arguments,
        Uri service,
        LocalSocket? local,
        TimeSpan timeout,
        Func<SocketsHttpConnectionContext, CancellationToken, ValueTask<Stream>>? open = null
    )
    {
        if (KubectlPlugin.Handles(arguments))
            return new HttpClient(new KubectlPlugin(arguments)) { Timeout = timeout };
        if (local is not null)
        {
            var login = new AuthenticationHeaderValue("Bearer", local.Token);
            return new(local.CreateHandler()) { Timeout = timeout, DefaultRequestHeaders = { Authorization = login } };
        }
        var handler = new SocketsHttpHandler
        {
            AllowAutoRedirect = false,
            UseCookies = false,
            ConnectCallback = open,
            SslOptions = ReadTls(arguments).CreateOptions(),
            // The proxy of http_proxy would get the token, and could answer in place of a service on this host.
            UseProxy = !service.IsLoopback && ServiceToken.FindLocal(service) is null,
        };
        var client = new HttpClient(handler) { Timeout = timeout };
        var user = Uri.UnescapeDataString(service.UserInfo);
        var password = arguments.GetValue(PasswordFile) is { } file ? ReadPassword(file) : "";
        if (user.Length > 0)
            client.DefaultRequestHeaders.Authorization = BasicLogin.Of($"{user}:{password}");
        return client;
    }

    static void RequireCertificate(OptionResult result)
    {
        if (result.GetResult(Certificate) is null)
            result.AddError("--key requires --cert with the certificate of the key");
    }

    static string ReadPassword(string path)
    {
        try
        {
            return TextFile.Read(path).TrimEnd('\r', '\n');
        }
        catch (Exception fault) when (fault is IOException or UnauthorizedAccessException)
        {
            throw new IOException($"cannot read '{InputFile.Show(path)}': {fault.Message}", fault);
        }
    }
}

/// <summary>A request to the API of a service. Its path includes the query.</summary>
internal sealed record ServiceRequest(HttpMethod Method, string Path)
{
    /// <summary>The JSON body; null for none.</summary>
    public byte[]? Body { get; private init; }

    /// <summary>Time limit for the response.</summary>
    public TimeSpan Timeout { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>The part of the response that is buffered, and that the time limit covers.</summary>
    public HttpCompletionOption Completion { get; init; } = HttpCompletionOption.ResponseContentRead;

    /// <summary>Receives the errors instead of standard error.</summary>
    public TextWriter? Errors { get; init; }

    public static ServiceRequest Get(string path) => new(HttpMethod.Get, path);

    public static ServiceRequest Send<T>(HttpMethod method, string path, T body, JsonTypeInfo<T> type) =>
        new(method, path) { Body = JsonSerializer.SerializeToUtf8Bytes(body, type) };

    /// <param name="why">The reason, for the audit log.</param>
    public static ServiceRequest Delete(string path, string? why) =>
        new(HttpMethod.Delete, why is null ? path : $"{path}?why={Uri.EscapeDataString(why)}");

    public HttpRequestMessage ToMessage(Uri service)
    {
        var message = new HttpRequestMessage(Method, new Uri(service, Path));
        if (Body is { } body)
        {
            message.Content = new ByteArrayContent(body);
            message.Content.Headers.ContentType = new("application/json");
        }
        return message;
    }
}

/// <summary>
/// The token that authenticates a command at the service. It is read from a file or the environment and never from an
/// option, because every local user can read command lines.
/// </summary>
internal static class ServiceToken
{
    const string Variable = "PRIMACY_TOKEN";

    const string FileVariable = "PRIMACY_TOKEN_FILE";

    public const string HowTo = $"to send a token, use --token-file FILE or set {FileVariable}";

    public static Option<string?> FileOption { get; } =
        new("--token-file")
        {
            Description =
                $"Read the access token from this file. Default: ${Variable}, else the file in ${FileVariable}.",
            HelpName = "FILE",
        };

    /// <summary>The directories in which a service of this host leaves its token and its socket.</summary>
    public static string[] StateDirectories => DefaultStateDirectory.ListForCommands(ProcessEnvironment.Current);

    public static bool IsGiven(ParseResult arguments) =>
        arguments.GetValue(FileOption) is not null
        || (ProcessEnvironment.Current.GetVariable(Variable) ?? ProcessEnvironment.Current.GetVariable(FileVariable))
            is not null;

    /// <summary>Returns the token that the user has given; null if there is none.</summary>
    /// <exception cref="IOException">The file cannot be read.</exception>
    static string? ReadGiven(ParseResult arguments) =>
        arguments.GetValue(FileOption) is { } file ? Read(file) : FromEnvironment();

    /// <summary>Returns the Authorization header; null without a token.</summary>
    /// <exception cref="IOException">The file cannot be read.</exception>
    public static AuthenticationHeaderValue? GetAuthorization(ParseResult arguments, Uri service)
    {
        var token = ReadGiven(arguments);
        // The plugin sends its requests to a pod, whatever the URL is.
        if (token is null && !KubectlPlugin.Handles(arguments))
            token = FindLocal(service);
        return token is { Length: > 0 } ? new AuthenticationHeaderValue("Bearer", token) : null;
    }

    /// <summary>Returns the token of a service on this host; null if there is none for the address.</summary>
    public static string? FindLocal(Uri service) => LocalToken.FindNewest(StateDirectories, service);

    static string? FromEnvironment()
    {
        if (Environment.GetEnvironmentVariable(Variable) is { Length: > 0 } token)
            return token.Trim();
        return Environment.GetEnvironmentVariable(FileVariable) is { Length: > 0 } file ? Read(file) : null;
    }

    static string Read(string file)
    {
        try
        {
            return TextFile.Read(file).Trim();
        }
        catch (UnauthorizedAccessException fault)
        {
            throw new IOException(fault.Message, fault);
        }
    }
}
