using System.Collections.Concurrent;
using System.Diagnostics;
using Primacy.Lab.Servers;
using Primacy.Peers.Stacks;

namespace Primacy.Peers;

/// <summary>
/// A service that should run until it is disposed. If it ends earlier, its exit code and log are printed, because its
/// clients only see a refused connection.
/// </summary>
internal sealed class WatchedProcess : IDisposable
{
    const int LinesMax = 100;

    static readonly TimeSpan ExitTimeout = TimeSpan.FromSeconds(30);

    /// <summary>A child of the service may keep the output open.</summary>
    static readonly TimeSpan OutputTimeout = TimeSpan.FromSeconds(20);

    readonly TaskCompletionSource _exit = new(TaskCreationOptions.RunContinuationsAsynchronously);
    readonly ConcurrentQueue<string> _lastLines = new();
    readonly Action<string>? _onLine;
    readonly Task _report;
    volatile bool _isKilled;

    public WatchedProcess(string name, ProcessStartInfo start, Action<string>? onLine = null, TextWriter? errors = null)
    {
        _onLine = onLine;
        start.RedirectStandardOutput = true;
        start.RedirectStandardError = true;
        Process = new Process { StartInfo = start, EnableRaisingEvents = true };
        Process.Exited += (_, _) => _exit.TrySetResult();
        Process.OutputDataReceived += Remember;
        Process.ErrorDataReceived += Remember;
        Process.Start();
        Process.BeginOutputReadLine();
        Process.BeginErrorReadLine();
        _report = Task.Run(() => ReportAsync(name, errors ?? Console.Error));
    }

    public Process Process { get; }

    /// <summary>Returns the report, also for a service that is not a child of this process.</summary>
    public static string DescribeExit(string name, string exitCode, IEnumerable<string> log) =>
        $"{name} has ended unexpectedly with exit code {exitCode}. The end of its log:\n"
        + string.Join('\n', log.TakeLast(LinesMax));

    /// <summary>Ends the service on purpose, which is not reported.</summary>
    public void Kill(bool entireProcessTree)
    {
        if (Process.HasExited)
            return;
        _isKilled = true;
        Process.Kill(entireProcessTree);
    }

    /// <summary>Ends the service on purpose with SIGTERM, and waits for its exit.</summary>
    public Task TerminateAsync()
    {
        _isKilled = true;
        _ = LibC.Kill(Process.Id, (int)HostSignal.Terminate);
        return _exit.Task.WaitAsync(ExitTimeout, TimeProvider.System);
    }

    public void Dispose()
    {
        Kill(entireProcessTree: true);
        // A benchmark that has failed must not end before the report.
        _report.Wait(ExitTimeout);
        Process.Dispose();
    }

    async Task ReportAsync(string name, TextWriter errors)
    {
        await _exit.Task;
        if (_isKilled)
            return;
        await Process
            .WaitForExitAsync()
            .WaitAsync(OutputTimeout, TimeProvider.System)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await errors.WriteLineAsync(DescribeExit(name, $"{Process.ExitCode}", _lastLines));
    }

    void Remember(object sender, DataReceivedEventArgs line)
    {
        if (line.Data is not { } text)
            return;
        _lastLines.Enqueue(text);
        if (_lastLines.Count > LinesMax)
            _lastLines.TryDequeue(out _);
        _onLine?.Invoke(text);
    }
}
