using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Primacy.Configuration;
using Primacy.Hosting;
using Primacy.Tests.Configuration;
using Xunit;

namespace Primacy.Tests.Hosting;

/// <summary>Starts the service of a configuration file in the process of the test, without a log.</summary>
static class InProcessService
{
    internal static Task<WatchHost> StartAsync(string file, Action<IServiceCollection>? configureServices = null)
    {
        var source = new ConfigurationSource(new CommandLineSettings { ConfigFile = file }, TestEnvironment.Nothing);
        return WatchHost.StartAsync(
            Assert.IsType<LoadedConfiguration.Valid>(source.Load()).Options,
            _ => _ => Task.FromResult<IReadOnlyList<string>>([]),
            logging => logging.ClearProviders(),
            TestContext.Current.CancellationToken,
            configureServices
        );
    }
}
