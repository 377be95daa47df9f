using Primacy.Configuration.PostgresExporter;
using Primacy.Configuration.Yaml;
using Primacy.Files;
using Primacy.Repair;

namespace Primacy.Configuration;

/// <summary>
/// Loads the configuration from the command line and, optionally, a file. It can be loaded repeatedly: on a reload, the
/// caller keeps the old configuration if the new one is invalid.
/// </summary>
internal sealed class ConfigurationSource(CommandLineSettings commandLine, ProcessEnvironment environment)
{
    /// <summary>The configuration file, as named on the command line; null without one.</summary>
    public string? File => commandLine.ConfigFile;

    public LoadedConfiguration Load()
    {
        var problems = new Problems();
        if (!environment.HasOpenSsl())
        {
            // Certificates and passwords in the configuration cannot be read without it either.
            problems.Add(new SourceLocation("OpenSSL"), OpenSsl.Missing);
            return new LoadedConfiguration.Invalid(problems.Errors, problems.Warnings);
        }
        var file = File is null ? null : ReadFile(File, problems);
        var options = file?.Options ?? new() { Clusters = [], StateDirectory = DefaultStateDirectory.Of(environment) };
        var inherited = File is null
            ? PostgresExporterEnvironment.Read(environment, hasConnections: commandLine.Connections.Count > 0, problems)
            : PostgresExporterEnvironment.None;
        var reader = new CommandLineReader(commandLine, environment, problems);
        var clusters = reader.ReadClusters(options.Clusters, inherited.Clusters);
        var webhooks = options.Webhooks.ToList();
        foreach (var url in commandLine.Webhooks)
            WebhookReader.Add(webhooks, Setting.From("--webhook", url), problems);
        var listen = ReadListen(inherited, problems);
        var web = Setting.From("--web-config-file", commandLine.WebConfigFile) is { } webFile
            ? WebFileLoader.Read(webFile, environment.CurrentDirectory, problems)
            : options.Web;
        var access = AccessTokenReader.Complete(file?.Access, environment, problems);
        if (ProposesRepairs(options) && !access.HasApprover)
            problems.Warn(new(File!), "no user may approve repairs: add 'tokens' or 'approvers' to 'web'");
        FilePermissions.WarnAboutPasswordFiles(clusters, options.Discovered, problems);
        if (problems.Any)
            return new LoadedConfiguration.Invalid(problems.Errors, problems.Warnings) { Notes = problems.Notes };
        options = options with
        {
            Clusters = clusters,
            Webhooks = webhooks,
            Access = access with { ExternalHost = options.Notifications.ExternalUrl?.Host },
            Exporter = options.Exporter ?? inherited.Exporter,
            Listen = listen is null ? options.Listen : listen.EndPoint,
            Web = web,
            StateDirectory = commandLine.State is { } state
                ? Path.GetFullPath(state, environment.CurrentDirectory)
                : options.StateDirectory,
        };
        return new LoadedConfiguration.Valid(WithWorkingLinks(options), problems.Warnings) { Notes = problems.Notes };
    }

    /// <summary>With TLS, the service's own port no longer responds HTTP. Another port is that of a proxy.</summary>
    static WatchOptions WithWorkingLinks(WatchOptions options)
    {
        if (
            options is not { Web.Options.Tls: not null, Notifications.ExternalUrl: { Scheme: "http" } page }
            || page.Port != options.Listen?.Port
        )
            return options;
        var secure = new UriBuilder(page) { Scheme = Uri.UriSchemeHttps }.Uri;
        return options with { Notifications = options.Notifications with { ExternalUrl = secure } };
    }

    /// <summary>Returns true if repairs of any cluster can be approved.</summary>
    static bool ProposesRepairs(WatchOptions options) =>
        !options.IsRepairOff
        && options.Clusters.Append(options.Discovered?.Template).Any(one => one?.Repair >= RepairMode.Propose);

    ListenAddress? ReadListen(PostgresExporterEnvironment inherited, Problems problems)
    {
        if (commandLine.Listen is { } text)
            return ListenAddress.Read("--listen", Setting.From("--listen", text), problems);
        return inherited.Listen is { At.Source: var variable, Value: var value }
            ? ListenAddress.Read(variable, Setting.From(variable, value), problems)
            : null;
    }

    ConfigurationFile? ReadFile(string path, Problems problems)
    {
        try
        {
            var full = Path.GetFullPath(path, environment.CurrentDirectory);
            using var text = InputFile.OpenText(full, InputFile.SettingsBytesMax);
            var file = new ConfigurationFileReader(path, environment, problems, commandLine.ConfigDirectory).Read(text);
            if (file is not null)
                FilePermissions.WarnIfSecretIsExposed(path, full, file.Options, problems);
            return file;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            var reason = Directory.Exists(path) ? "it is a directory" : FilePermissions.DescribeError(e);
            problems.Add(new SourceLocation(path), $"cannot read the file: {reason}");
            return null;
        }
    }
}

/// <summary>The options of the command line, not yet parsed.</summary>
internal sealed record CommandLineSettings
{
    /// <summary>libpq connection strings, one for each cluster.</summary>
    public IReadOnlyList<string> Connections { get; init; } = [];

    /// <summary>Names for the clusters of <see cref="Connections"/>, in the same order.</summary>
    public IReadOnlyList<string> Names { get; init; } = [];

    public string? ConfigFile { get; init; }

    /// <summary>The directory at which the relative paths in that file start; null for the file's own.</summary>
    public string? ConfigDirectory { get; init; }

    public string? State { get; init; }

    public IReadOnlyList<string> Webhooks { get; init; } = [];

    public string? Listen { get; init; }

    /// <summary>The web configuration file. Overrides that of the configuration file.</summary>
    public string? WebConfigFile { get; init; }

    /// <summary>The URLs of Patroni's REST API, for the only cluster of <see cref="Connections"/>.</summary>
    public IReadOnlyList<string> Patroni { get; init; } = [];

    /// <summary>The interval for all clusters. Overrides the file.</summary>
    public string? Interval { get; init; }

    /// <summary>The timeout for all clusters. Overrides the file.</summary>
    public string? Timeout { get; init; }
}

/// <summary>Prints the problems of a configuration, one per line, in the format that editors can jump to.</summary>
internal static class ConfigurationMessages
{
    /// <summary>Prints notes, warnings and errors. Returns the options; null if there are errors.</summary>
    public static WatchOptions? Print(LoadedConfiguration loaded, TextWriter error) =>
        Print(loaded, (_, message) => error.WriteLine(message));

    /// <summary>Passes notes, warnings and errors on with their level.</summary>
    public static WatchOptions? Print(LoadedConfiguration loaded, Action<LogLevel, string> print)
    {
        foreach (var note in loaded.Notes)
            print(LogLevel.Information, $"primacy: {note}");
        foreach (var warning in loaded.Warnings)
            print(LogLevel.Warning, $"primacy: warning: {warning}");
        if (loaded is LoadedConfiguration.Valid valid)
            return valid.Options;
        foreach (var problem in ((LoadedConfiguration.Invalid)loaded).Errors)
            print(LogLevel.Error, $"primacy: {problem}");
        return null;
    }
}

/// <summary>The result of loading a configuration.</summary>
/// <param name="Warnings">Problems that do not prevent the service from running.</param>
internal abstract record LoadedConfiguration(IReadOnlyList<ConfigurationError> Warnings)
{
    /// <summary>Information for the log, such as the environment variables in use.</summary>
    public IReadOnlyList<ConfigurationError> Notes { get; init; } = [];

    /// <summary>A configuration without errors.</summary>
    public sealed record Valid(WatchOptions Options, IReadOnlyList<ConfigurationError> Warnings)
        : LoadedConfiguration(Warnings);

    /// <summary>A configuration with errors, all of which are listed.</summary>
    public sealed record Invalid(IReadOnlyList<ConfigurationError> Errors, IReadOnlyList<ConfigurationError> Warnings)
        : LoadedConfiguration(Warnings);
}
