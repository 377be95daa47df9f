using System.Runtime.InteropServices;

namespace Primacy.Hosting;

/// <summary>
/// Reloads the configuration on SIGHUP. A signal that arrives during the start takes effect when the service runs.
/// </summary>
internal sealed partial class ReloadSignal : IDisposable
{
    const int HangUp = 1;

    readonly TaskCompletionSource<WatchHost> _running = new(TaskCreationOptions.RunContinuationsAsynchronously);
    readonly PosixSignalRegistration _registration;

    public ReloadSignal()
    {
        // .NET does not handle a signal that the process has inherited as ignored, as it does from nohup.
        if (!OperatingSystem.IsWindows())
            _ = SetAction(HangUp, action: 0);
        _registration = PosixSignalRegistration.Create(
            PosixSignal.SIGHUP,
            signal =>
            {
                // The default action is to terminate the process.
                signal.Cancel = true;
                _ = ReloadAsync();
            }
        );
    }

    /// <summary>Sets the service to reload.</summary>
    public void Use(WatchHost host) => _running.SetResult(host);

    public void Dispose() => _registration.Dispose();

    /// <summary>A signal cannot return an error to its sender, so errors are printed here.</summary>
    async Task ReloadAsync()
    {
        try
        {
            var host = await _running.Task;
            await host.Reload(CancellationToken.None);
        }
        catch (Exception exception)
        {
            ServiceLogging.Print(LogLevel.Error, $"primacy: reloading the configuration failed: {exception}");
        }
    }

    [LibraryImport("libc", EntryPoint = "signal")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static partial nint SetAction(int signal, nint action);
}
