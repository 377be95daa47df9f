using System.Text;
using System.Text.RegularExpressions;
using Npgsql;

namespace Primacy.Lab.Kubernetes;

/// <summary>The kubelet's handling of one pod, from its binding to its end.</summary>
internal sealed class PodWorker(LabPod pod, LabNode node) : IDisposable
{
    static readonly TimeSpan ProbePeriod = TimeSpan.FromMilliseconds(500);

    /// <summary>Shorter than on a real node, to save time in tests.</summary>
    static readonly TimeSpan RestartDelay = TimeSpan.FromSeconds(1);

    static readonly TimeSpan GracePeriodDefault = TimeSpan.FromSeconds(30);

    static readonly TimeSpan ForcedGracePeriod = TimeSpan.FromSeconds(2);

    readonly CancellationTokenSource _ending = new();
    readonly CancellationTokenSource _gracePeriod = new(Timeout.InfiniteTimeSpan, node.Time);
    volatile LabPod _pod = pod;
    volatile bool _isGone;
    TimeSpan? _grace;
    PodStatus? _reported;

    /// <summary>
    /// Completes when no process of the pod is left; the result is whether the next pod of the same name starts
    /// isolated.
    /// </summary>
    public Task<bool> Completion { get; private set; } = Task.FromResult(false);

    public void Start(Task<bool> predecessor, CancellationToken cancellation) =>
        Completion = RunAsync(predecessor, cancellation);

    public void Update(LabPod changed)
    {
        _pod = changed;
        if (changed.Metadata.DeletionTimestamp is not null)
            End(
                changed.Metadata.DeletionGracePeriodSeconds is { } seconds
                    ? TimeSpan.FromSeconds(seconds)
                    : GracePeriodDefault
            );
    }

    public void HandleForcedDeletion()
    {
        _isGone = true;
        End(ForcedGracePeriod);
    }

    public void Dispose()
    {
        _ending.Dispose();
        _gracePeriod.Dispose();
    }

    /// <summary>Stops the container. A repeated call can only shorten the grace period.</summary>
    void End(TimeSpan grace)
    {
        if (grace >= _grace)
            return;
        _grace = grace;
        _gracePeriod.CancelAfter(grace);
        _ending.Cancel();
    }

    async Task<bool> RunAsync(Task<bool> predecessor, CancellationToken lab)
    {
        var place = node.PlaceOf(_pod, isAlone: await predecessor);
        using var ending = CancellationTokenSource.CreateLinkedTokenSource(_ending.Token, lab);
        try
        {
            await node.Api.BindAsync(_pod, ending.Token);
            for (var restarts = 0; ; restarts++)
            {
                await RunContainerAsync(place, restarts, ending.Token, lab);
                await Task.Delay(RestartDelay, node.Time, ending.Token);
            }
        }
        catch (OperationCanceledException) when (ending.IsCancellationRequested)
        {
            // The pod was deleted, or the lab ends.
        }
        catch (Exception fault)
        {
            // This task is not awaited before the lab ends.
            node.Report($"{_pod.Metadata.Name} is no longer managed, because of an internal error: {fault}");
            throw;
        }
        if (!_isGone && !lab.IsCancellationRequested)
            await node.Api.RemoveAsync(_pod, lab);
        return _pod.Metadata.Annotations is { } notes
            && notes.TryGetValue(LabNode.NextStart, out var next)
            && next == LabNode.Alone;
    }

    /// <summary>Runs the container once, from its start to its end.</summary>
    async Task RunContainerAsync(PodPlacement place, int restarts, CancellationToken ending, CancellationToken lab)
    {
        // A pgpool that has an address and does not run would be reported as an outage.
        var address = LabNode.FindDatabase(_pod) is null ? null : place.Address;
        var status = new PodStatus(address, Since: node.Time.GetUtcNow(), restarts);
        await ReportAsync(status, ending);
        RepmgrContainer? container = null;
        try
        {
            container = await node.ContainerOfAsync(_pod, place, ending);
            // Other images do not run. Their pods are ready until they end.
            while (container is null)
            {
                await ReportAsync(status with { IsRunning = true, IsReady = true }, ending);
                await Task.Delay(ProbePeriod, node.Time, ending);
            }
            await container.StartAsync(ending);
            while (!container.Exited.IsCompleted)
            {
                var isReady = await container.IsReadyAsync(ending);
                await ReportAsync(status with { IsRunning = true, IsReady = isReady }, ending);
                await Task.WhenAny(container.Exited, Task.Delay(ProbePeriod, node.Time, ending));
                ending.ThrowIfCancellationRequested();
            }
            node.Report($"{_pod.Metadata.Name} has ended and is restarted");
        }
        catch (Exception failure) when (IsExpected(failure))
        {
            node.Report($"{_pod.Metadata.Name} did not start: {failure.Message}");
        }
        finally
        {
            if (container is not null)
                await EndAsync(container, lab);
        }
    }

    async Task EndAsync(RepmgrContainer container, CancellationToken lab)
    {
        using var gracePeriod = CancellationTokenSource.CreateLinkedTokenSource(_gracePeriod.Token, lab);
        if (_ending.IsCancellationRequested)
            await container.StopAsync(gracePeriod.Token);
        await container.KillAsync();
    }

    /// <summary>Reports a changed status. A failed report is repeated with the next probe.</summary>
    async Task ReportAsync(PodStatus status, CancellationToken cancellation)
    {
        if (status != _reported && await node.Api.TryReportAsync(_pod, status, cancellation))
            _reported = status;
    }

    static bool IsExpected(Exception e) => e is LabException or NpgsqlException or IOException or HttpRequestException;
}

/// <summary>
/// Resolves the environment variables of a container. See
/// https://kubernetes.io/docs/tasks/inject-data-application/define-interdependent-environment-variables/.
/// </summary>
internal sealed partial class PodEnvironment(LabPod pod, string address, KubeletApi api)
{
    public async Task<Dictionary<string, string>> ReadAsync(LabPod.Container container, CancellationToken cancellation)
    {
        var values = new Dictionary<string, string>();
        foreach (var variable in container.Env ?? [])
            values[variable.Name] = variable.ValueFrom switch
            {
                { SecretKeyRef: { } key } => await SecretAsync(key, cancellation),
                { FieldRef.FieldPath: "metadata.name" } => pod.Metadata.Name,
                { FieldRef.FieldPath: "metadata.namespace" } => pod.Metadata.Namespace,
                { FieldRef.FieldPath: "status.podIP" } => address,
                null => Reference()
                    .Replace(variable.Value ?? "", m => values.GetValueOrDefault(m.Groups[1].Value, m.Value)),
                _ => throw new LabException(
                    $"The source of variable {variable.Name} of {pod.Metadata.Name} is not supported in a lab."
                ),
            };
        return values;
    }

    async Task<string> SecretAsync(LabPod.SecretKey key, CancellationToken cancellation)
    {
        var secret = await api.SecretAsync(pod.Metadata.Namespace, key.Name, cancellation);
        return (string?)secret["data"]?[key.Key] is { } value
            ? Encoding.UTF8.GetString(Convert.FromBase64String(value))
            : throw new LabException(
                $"The Secret {key.Name} has no key {key.Key}, which {pod.Metadata.Name} requires."
            );
    }

    [GeneratedRegex(@"\$\(([A-Za-z_][A-Za-z0-9_]*)\)")]
    private static partial Regex Reference();
}
