using System.Collections.Concurrent;
using System.Net;
using System.Text.Json;

namespace Primacy.Peers.Stacks;

/// <summary>The webhook of the person on call.</summary>
internal sealed class AlertReceiver(Timeline timeline) : IDisposable
{
    /// <summary>The source of its lines in the timeline.</summary>
    public const string Source = "notification";

    readonly HttpListener _listener = new();

    public string Url { get; private set; } = "";

    public ConcurrentQueue<ReceivedAlert> Alerts { get; } = new();

    /// <summary>The newest notification of each alert that has not ended.</summary>
    public ReceivedAlert[] Firing =>
        [.. Alerts.GroupBy(one => one.Incident, (_, same) => same.Last()).Where(one => one.IsFiring)];

    public void Start(string address)
    {
        Url = $"http://{address}:{PeerEnvironment.Ports(1)[0]}/";
        _listener.Prefixes.Add(Url);
        _listener.Start();
        _ = ReceiveAsync();
    }

    public void Dispose() => _listener.Close();

    async Task ReceiveAsync()
    {
        while (_listener.IsListening)
        {
            try
            {
                var call = await _listener.GetContextAsync();
                using var body = await JsonDocument.ParseAsync(call.Request.InputStream);
                foreach (var alert in body.RootElement.GetProperty("alerts").EnumerateArray())
                    Record(alert);
                call.Response.Close();
            }
            catch (Exception e)
                when (e is HttpListenerException or ObjectDisposedException or IOException or JsonException)
            {
                // The receiver was closed, or Primacy was killed during a request.
            }
        }
    }

    void Record(JsonElement alert)
    {
        // The end of a warning is a part of the critical notification that replaces it.
        if ($"{Text("annotations", "incident")}".EndsWith("/warning", StringComparison.Ordinal))
            return;
        // The end of the updates is a part of the resolution of their alert.
        if (Text("labels", "severity") == "info" && alert.GetProperty("status").ValueEquals("resolved"))
            return;
        var sentences = ((string[])["state", "summary", "repair"]).Select(name => Text("annotations", name)).Distinct();
        timeline.Add(
            Source,
            $"{alert.GetProperty("status")} {Text("labels", "alertname")}: {string.Join(' ', sentences)} [{Text("labels", "severity")}]"
        );
        Alerts.Enqueue(
            new(
                Timeline.Now,
                Text("labels", "alertname"),
                Text("annotations", "incident"),
                IsFiring: alert.GetProperty("status").ValueEquals("firing"),
                IsCritical: Text("labels", "severity") == "critical"
            )
            {
                Description = Text("annotations", "description"),
                Text = string.Join(' ', sentences),
            }
        );

        string Text(string group, string name) =>
            alert.GetProperty(group).TryGetProperty(name, out var value) ? $"{value}" : "";
    }
}
