using Primacy.Configuration.PostgresExporter;
using Primacy.Configuration.Yaml;
using Primacy.Notifications;
using Primacy.Web.Access;
using Primacy.Web.Security;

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
        var inherited = File is null
            ? PostgresExporterEnvironment.Read(environment, hasConnections: commandLine.Connections.Count > 0, problems)
            : PostgresExporterEnvironment.None;
        var clusters = new CommandLineReader(commandLine, environment, problems).ReadClusters(
            file?.Clusters ?? [],
            inherited.Clusters
        );
        var webhooks = file?.Webhooks.ToList() ?? [];
        foreach (var url in commandLine.Webhooks)
            WebhookReader.Add(webhooks, new Setting(url, new SourceLocation("--webhook")), problems);
        var listen = ReadListen(inherited, problems) ?? file?.Listen;
        var web = commandLine.WebConfigFile is { } webFile
            ? WebFileLoader.Read(
                new Setting(webFile, new SourceLocation("--web-config-file")),
                environment.CurrentDirectory,
                problems
            )
            : file?.Web;
        var access = AccessTokenReader.Complete(file?.Access, environment, problems);
        if (file is { IsRepairOff: false } && file.ProposesRepairs && !access.HasApprover)
            problems.Warn(
                new SourceLocation(File!),
                "no user may approve repairs: add 'tokens' or 'approvers' to 'web'"
            );
        FilePermissions.WarnAboutPasswordFiles(clusters, file?.Discovered, problems);
        if (problems.Any)
            return new LoadedConfiguration.Invalid(problems.Errors, problems.Warnings) { Notes = problems.Notes };
        var options = new WatchOptions
        {
            Clusters = clusters,
            Webhooks = webhooks,
            Access = access with { ExternalHost = file?.Notifications.ExternalUrl?.Host },
            Maintenance = file is null ? [] : file.Maintenance,
            Exporter = file?.Exporter ?? inherited.Exporter,
            Kubernetes = file?.Kubernetes,
            Leadership = file?.Leadership,
            Discovered = file?.Discovered,
            IsRepairOff = file is { IsRepairOff: true },
            Notifications = file?.Notifications ?? NotificationOptions.None,
            Listen = listen is null ? WatchOptions.ListenDefault : listen.EndPoint,
            Web = web,
            Splits = file?.Splits ?? new(),
            StateDirectory = commandLine.State is { } state
                ? Path.GetFullPath(state, environment.CurrentDirectory)
                : file?.State ?? DefaultStateDirectory.Of(environment),
        };
        return new LoadedConfiguration.Valid(options, problems.Warnings) { Notes = problems.Notes };
    }

    ListenAddress? ReadListen(PostgresExporterEnvironment inherited, Problems problems)
    {
        if (commandLine.Listen is { } text)
            return ListenAddress.Read("--listen", new Setting(text, new SourceLocation("--listen")), problems);
        return inherited.Listen is { } other
            ? ListenAddress.Read(other.At.Source, other with { At = new SourceLocation(other.At.Source) }, problems)
            : null;
    }

    ConfigurationFile? ReadFile(string path, Problems problems)
    {
        try
        {
            using var text = new StreamReader(Path.GetFullPath(path, environment.CurrentDirectory));
            var file = new ConfigurationFileReader(path, environment, problems).Read(text);
            FilePermissions.WarnIfPasswordIsExposed(path, file, environment, problems);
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
