using System.Collections.Concurrent;
using System.Diagnostics;
using System.Runtime.InteropServices;
using System.Text.RegularExpressions;
using Xunit;

namespace Primacy.Tests;

/// <summary>The service as a separate process, which <see cref="TestService"/> has started.</summary>
sealed partial class WatchProcess : IDisposable
{
    /// <summary>The API token in the configuration files of the tests.</summary>
    public const string Token = "a-token-of-the-tests-0123456789";

    readonly Process _process;
    readonly ConcurrentQueue<string> _errors = new();
    readonly HttpClient _http = new() { Timeout = TimeSpan.FromSeconds(60) };

    public WatchProcess(ProcessStartInfo start, ServiceLog log)
    {
        start.RedirectStandardError = true;
        start.RedirectStandardOutput = true;
        _process = Process.Start(start)!;
        _process.ErrorDataReceived += (_, line) =>
        {
            if (line.Data is not { } text)
                return;
            log.Add(text);
            _errors.Enqueue(text);
        };
        _process.BeginErrorReadLine();
        _process.BeginOutputReadLine();
        _http.DefaultRequestHeaders.Authorization = new("Bearer", Token);
    }

    public int Id => _process.Id;

    public bool HasExited => _process.HasExited;

    /// <summary>The output on standard error.</summary>
    public string Errors => string.Join('\n', _errors);

    /// <summary>The URL of the web interface; null until it has been printed.</summary>
    public Uri? Address =>
        _errors.Select(line => PageAt().Match(line)).FirstOrDefault(m => m.Success) is { } match
            ? new Uri(match.Groups[1].Value)
            : null;

    /// <summary>The peak memory use of the running process.</summary>
    public long PeakMegabytes
    {
        get
        {
            _process.Refresh();
            return _process.PeakWorkingSet64 / (1024 * 1024);
        }
    }

    public async Task ReadyAsync() =>
        await HoldsAsync(async () => await GetAsync("/readyz") is not null, "it is ready");

    /// <summary>
    /// Returns the response to a GET request; fails if it is not successful. Waits for as long as a busy machine needs.
    /// </summary>
    public async Task<string> AnswerAsync(string path)
    {
        Assert.True(Address is not null, $"{path} was requested from a process without a listener:\n{Errors}");
        try
        {
            return await _http.GetStringAsync(new Uri(Address, path));
        }
        catch (Exception e) when (e is HttpRequestException or OperationCanceledException)
        {
            throw new InvalidOperationException($"{path} failed: {e.Message}\n{Errors}", e);
        }
    }

    /// <summary>
    /// Returns the response to a GET request; null if it is not successful or takes too long. Use this in a polling
    /// loop, since a suspended process never responds; otherwise use <see cref="AnswerAsync"/>.
    /// </summary>
    public async Task<string?> GetAsync(string path)
    {
        using var patience = new CancellationTokenSource(TimeSpan.FromSeconds(5));
        try
        {
            return Address is { } address ? await _http.GetStringAsync(new Uri(address, path), patience.Token) : null;
        }
        catch (Exception e) when (e is HttpRequestException or OperationCanceledException)
        {
            return null;
        }
    }

    public async Task<int> PostAsync(string path, HttpContent? content = null) =>
        (int)(await _http.PostAsync(new Uri(Address!, path), content)).StatusCode;

    public async Task<int> PutAsync(string path, HttpContent content) =>
        (int)(await _http.PutAsync(new Uri(Address!, path), content)).StatusCode;

    public async Task<int> DeleteAsync(string path) =>
        (int)(await _http.DeleteAsync(new Uri(Address!, path))).StatusCode;

    public void Kill()
    {
        _process.Kill();
        _process.WaitForExit();
    }

    public void Signal(PosixSignal signal) =>
        Process.Start("kill", [signal is PosixSignal.SIGHUP ? "-HUP" : "-TERM", $"{_process.Id}"]).WaitForExit();

    /// <summary>Suspends the process with SIGSTOP.</summary>
    public void Freeze() => Process.Start("kill", ["-STOP", $"{_process.Id}"]).WaitForExit();

    public void Resume()
    {
        if (!_process.HasExited)
            Process.Start("kill", ["-CONT", $"{_process.Id}"]).WaitForExit();
    }

    public async Task<int> ExitAsync()
    {
        using var deadline = new CancellationTokenSource(TimeSpan.FromSeconds(60));
        await _process.WaitForExitAsync(deadline.Token);
        return _process.ExitCode;
    }

    /// <summary>Waits for a text in the log, which arrives later than the effect that it describes.</summary>
    public Task LogsAsync(string text) =>
        HoldsAsync(() => Task.FromResult(Errors.Contains(text, StringComparison.Ordinal)), $"it logs '{text}'");

    public async Task HoldsAsync(Func<Task<bool>> condition, string what)
    {
        var isMet = await Eventually.IsMetAsync(async () =>
        {
            if (await condition())
                return true;
            Assert.False(_process.HasExited, $"The process ended while waiting until {what}:\n{Errors}");
            return false;
        });
        Assert.True(isMet, $"Timed out waiting until {what}:\n{Errors}");
    }

    public void Dispose()
    {
        if (!_process.HasExited)
            Kill();
        _process.Dispose();
        _http.Dispose();
    }

    [GeneratedRegex(@"page, API and metrics at (\S+)")]
    private static partial Regex PageAt();
}
