using Primacy.Evidence;

namespace Primacy.Configuration.Setup;

/// <summary>
/// Turns off the shared settings with which Patroni deletes an old primary unsaved. If Patroni does not respond or
/// denies the change, nothing is changed, and the checklist names the command.
/// </summary>
internal sealed class PatroniSetup(PatroniOptions options, TimeProvider time) : IDisposable
{
    const string Resource = "config";

    static readonly TimeSpan RequestTimeout = TimeSpan.FromSeconds(5);

    /// <summary>Longer than the default of loop_wait, after which every member has read a change.</summary>
    static readonly TimeSpan SpreadTimeout = TimeSpan.FromSeconds(15);

    static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(200);

    readonly PatroniHttpClient _api = new(options);

    /// <summary>Returns a sentence for each change.</summary>
    /// <param name="applies">False to only list them.</param>
    public async Task<string[]> RunAsync(bool applies, CancellationToken cancellation)
    {
        var found = await Task.WhenAll(options.Urls.Select(url => ReadAsync(url, cancellation)));
        if (options.Urls.Zip(found).FirstOrDefault(one => one.Second is not []) is not ({ } source, { } names))
            return [];
        if (applies && !await TurnOffAsync(source, names, cancellation))
            return [];
        if (applies)
            await Task.WhenAll(options.Urls.Select(url => WaitAsync(url, cancellation)));
        return [.. names.Select(name => $"Turn off {name} in Patroni's shared settings.")];
    }

    public void Dispose() => _api.Dispose();

    async Task<string[]> ReadAsync(Uri url, CancellationToken cancellation)
    {
        using var deadline = new Deadline(RequestTimeout, time, cancellation);
        try
        {
            var (_, values, _) = await _api.GetAsync(url, Resource, PatroniJson.Default.Settings, deadline.Token);
            return new PatroniSettings(values).NeedlessRemovals;
        }
        catch (Exception fault) when (IsExpected(fault) && !cancellation.IsCancellationRequested)
        {
            return [];
        }
    }

    async Task<bool> TurnOffAsync(Uri url, string[] names, CancellationToken cancellation)
    {
        using var deadline = new Deadline(RequestTimeout, time, cancellation);
        var values = string.Join(", ", names.Select(name => $"\"{name}\": false"));
        try
        {
            var json = $$"""{"postgresql": { {{values}} } }""";
            return await _api.SendAsync(HttpMethod.Patch, url, Resource, json, deadline.Token) is (200, _);
        }
        catch (Exception fault) when (IsExpected(fault) && !cancellation.IsCancellationRequested)
        {
            return false;
        }
    }

    /// <summary>Waits until a member shows the change, so that the checklist does not report the old value.</summary>
    async Task WaitAsync(Uri url, CancellationToken cancellation)
    {
        var started = time.GetTimestamp();
        while (await ReadAsync(url, cancellation) is not [] && time.GetElapsedTime(started) < SpreadTimeout)
            await Task.Delay(Interval, time, cancellation);
    }

    static bool IsExpected(Exception fault) =>
        fault is ManagerClientException or HttpRequestException or IOException or OperationCanceledException;
}
