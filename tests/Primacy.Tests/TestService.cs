using System.Diagnostics;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Primacy.Configuration;
using Primacy.Hosting;
using Primacy.Losses;
using Primacy.Tests.Configuration;
using Xunit;

namespace Primacy.Tests;

/// <summary>
/// Starts the service for a test, in the test's process or as a program. Its log goes to <see cref="ServiceLog"/>.
/// </summary>
static class TestService
{
    /// <summary>Starts the service of a configuration file in this process.</summary>
    public static Task<WatchHost> StartAsync(string file, Action<IServiceCollection>? configureServices = null) =>
        StartAsync(new CommandLineSettings { ConfigFile = file }, configureServices);

    public static Task<WatchHost> StartAsync(
        CommandLineSettings settings,
        Action<IServiceCollection>? configureServices = null
    )
    {
        var loaded = new ConfigurationSource(settings, TestEnvironment.Nothing).Load();
        return StartAsync(Assert.IsType<LoadedConfiguration.Valid>(loaded).Options, configureServices);
    }

    public static Task<WatchHost> StartAsync(WatchOptions options, Action<IServiceCollection>? configureServices = null)
    {
        var log = ServiceLog.Current;
        return WatchHost.StartAsync(
            options,
            _ => _ => Task.FromResult<IReadOnlyList<string>>([]),
            logging =>
            {
                // The program's filters, without its console. A background service that ends the host is critical.
                ServiceLogging.Configure(logging);
                logging.AddFilter("Microsoft.Extensions.Hosting.Internal", LogLevel.Critical);
                logging.ClearProviders().AddProvider(new LogLines(log.Add));
            },
            TestContext.Current.CancellationToken,
            services =>
            {
                // After its limit the program exits. Here, unfinished work would go on with disposed services.
                services.Configure<HostOptions>(host => host.ShutdownTimeout = TimeSpan.FromMinutes(1));
                configureServices?.Invoke(services);
            }
        );
    }

    /// <summary>Skips the minutes for which a recording goes on after a lag, for a test of what follows them.</summary>
    public static void ForgetLagsAtOnce(IServiceCollection services)
    {
        var create = services.Last(one => one.ServiceType == typeof(FindSavingPolicy)).ImplementationFactory!;
        services.AddSingleton<FindSavingPolicy>(provider =>
        {
            var find = (FindSavingPolicy)create(provider);
            return cluster => find(cluster) with { AfterLag = TimeSpan.Zero };
        });
    }

    /// <summary>Starts <c>primacy watch</c> as a process.</summary>
    public static WatchProcess StartProgram(string? password, params IEnumerable<string> arguments) =>
        StartProgramIn(password is null ? [] : [("PGPASSWORD", password)], arguments);

    /// <summary>Starts the process with additional environment variables.</summary>
    public static WatchProcess StartProgramIn(
        IEnumerable<(string Name, string Value)> environment,
        params IEnumerable<string> arguments
    )
    {
        var start = new ProcessStartInfo(TestedProgram.Path, ["watch", .. arguments]);
        foreach (var (name, value) in environment)
            start.Environment[name] = value;
        return new(start, ServiceLog.Current);
    }

    /// <summary>Starts the process after a shell script has changed its mounts, which end with it.</summary>
    public static WatchProcess StartProgramMounted(string script, params IEnumerable<string> arguments) =>
        StartProgramBy(["unshare", "-rm", "sh", "-ec", $"{script}\nexec \"$0\" \"$@\""], arguments);

    /// <summary>Starts the process through a program that replaces itself by it, such as nohup.</summary>
    public static WatchProcess StartProgramBy(string[] program, params IEnumerable<string> arguments) =>
        new(
            new ProcessStartInfo(program[0], [.. program[1..], TestedProgram.Path, "watch", .. arguments]),
            ServiceLog.Current
        );
}
