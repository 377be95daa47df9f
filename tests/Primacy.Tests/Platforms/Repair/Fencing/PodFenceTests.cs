using System.Net.Sockets;
using System.Text.Json.Nodes;
using k8s;
using k8s.Models;
using Primacy.Kubernetes;
using Primacy.Kubernetes.Api;
using Primacy.Lab;
using Primacy.Repair;
using Primacy.Repair.Fencing;
using Primacy.Tests.Kubernetes;
using Xunit;

namespace Primacy.Tests.Repair.Fencing;

/// <summary>Deletion of exactly the pod in the plan, on a real API server.</summary>
public sealed class PodFenceTests(ControlPlaneFixture kube) : FenceContract, IAsyncDisposable
{
    const string Pod = "db-0";
    const string Owner = """{ "apiVersion": "test/v1", "kind": "Owner", "name": "a", "uid": "1" }""";

    readonly TemporaryDirectory _directory = new();
    readonly CancellationTokenSource _end = new();
    Task _kubelet = Task.CompletedTask;
    ControlPlane _plane = null!;
    string _space = "";

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public async ValueTask DisposeAsync()
    {
        await _end.CancelAsync();
        await _kubelet.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _end.Dispose();
        _directory.Dispose();
    }

    [Fact]
    public async Task Fence_PodReplaced_IsRefused()
    {
        await using var fixture = await FenceLab.StartAsync();
        var fence = await FenceAsync(fixture);
        var order = await FenceLab.OrderAsync(fence, await fixture.GetTargetAsync());
        await _plane.DeleteAsync(_space, ObjectKind.Pod, Pod);
        await CreatePodAsync(fixture.Loser.Host);

        var outcome = Assert.IsType<FenceResult.Refused>(await fence.FenceAsync(order, Cancellation));

        Assert.StartsWith("The approved plan is out of date: ", outcome.Reason, StringComparison.Ordinal);
        Assert.False(await IsTouchedAsync(fixture));
        Assert.Equal(
            $"The pod {_space}/{Pod} has been replaced.",
            await new PodClient(_plane.Admin, new PodName(_space, Pod)).DeleteAsync("not-its-uid", Cancellation)
        );
        Assert.False(await IsTouchedAsync(fixture));
    }

    [Fact]
    public async Task Fence_PodAddressChanged_IsRefused()
    {
        await using var fixture = await FenceLab.StartAsync();
        var fence = await FenceAsync(fixture);
        var order = await FenceLab.OrderAsync(fence, await fixture.GetTargetAsync());
        await _plane.SetAddressAsync(_space, Pod, "10.0.0.9");

        var outcome = Assert.IsType<FenceResult.Refused>(await fence.FenceAsync(order, Cancellation));

        Assert.Contains("the address 10.0.0.9", outcome.Reason, StringComparison.Ordinal);
        Assert.False(await IsTouchedAsync(fixture));
    }

    [Fact]
    public async Task Fence_ServiceAccountMayNotDelete_IsRefused()
    {
        await using var fixture = await FenceLab.StartAsync();
        var order = await FenceLab.OrderAsync(await FenceAsync(fixture), await fixture.GetTargetAsync());
        using var poor = KubernetesConnection.Open(new KubernetesOptions { Kubeconfig = await PoorAsync() });
        var fence = Deletion(fixture, poor);

        var availability = Assert.IsType<ActionAvailability.Impossible>(
            await fence.CheckAvailabilityAsync(order.Loser, Cancellation)
        );
        var outcome = await fence.FenceAsync(order, Cancellation);

        var why = $"The service account is not allowed to delete the pod {_space}/{Pod}.";
        Assert.Equal(why, availability.Reason);
        Assert.Contains("repair.enabled=true", availability.Remedy, StringComparison.Ordinal);
        Assert.Equal(new FenceResult.Refused(why), outcome);
    }

    [Fact]
    public async Task Fence_PodGoneButServerAnswers_IsUnknown()
    {
        await using var fixture = await FenceLab.StartAsync();
        var fence = await FenceAsync(fixture, isEnded: false);
        var order = await FenceLab.OrderAsync(fence, await fixture.GetTargetAsync());

        var outcome = await fence.FenceAsync(order, Cancellation);

        var why = Assert.IsType<FenceResult.Unknown>(outcome).Reason;
        Assert.Contains("its server still responds", why, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Fence_ApiResponsesLost_WaitsForEndOfPod()
    {
        await using var fixture = await FenceLab.StartAsync();
        var order = await FenceLab.OrderAsync(await FenceAsync(fixture), await fixture.GetTargetAsync());
        using var lossy = KubernetesConnection.Open(
            new KubernetesOptions { Kubeconfig = _plane.Kubeconfig },
            new LostResponseHandler()
        );

        var outcome = await Deletion(fixture, lossy).FenceAsync(order, Cancellation);

        Assert.IsType<FenceResult.Fenced>(outcome);
    }

    [Fact]
    public async Task Fence_DeletionOfItsStandbyFails_LeavesTheLoser()
    {
        await using var fixture = await FenceLab.StartAsync();
        var order = await FenceLab.OrderAsync(await FenceAsync(fixture), await fixture.GetTargetAsync());
        await CreatePodAsync(fixture.Loser.Host, "standby", Owner);
        using var failing = KubernetesConnection.Open(
            new KubernetesOptions { Kubeconfig = _plane.Kubeconfig },
            new LostDeletionHandler()
        );

        var outcome = await Deletion(fixture, failing)
            .FenceAsync(order with { Companions = [order.Loser with { Instance = new("standby") }] }, Cancellation);

        Assert.Contains(
            "standby is not confirmed",
            Assert.IsType<FenceResult.Unknown>(outcome).ToString(),
            StringComparison.Ordinal
        );
        Assert.False(await IsTouchedAsync(fixture));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Fence_ItsStandbyDoesNotAnswer_DeletesOnlyIfThatPodIsNotReady(bool isReady)
    {
        await using var fixture = await FenceLab.StartAsync();
        var fence = await FenceAsync(fixture);
        var order = await FenceLab.OrderAsync(fence, await fixture.GetTargetAsync());
        await CreatePodAsync(fixture.Loser.Host, "standby", Owner, isReady);
        var standby = order.Loser with { Instance = new("standby") };

        var outcome = await fence.FenceAsync(
            order with
            {
                Companions = [standby],
                Silent = [standby.Instance],
            },
            Cancellation
        );

        Assert.Contains(isReady ? "standby is ready" : "Deleted with it", outcome.ToString(), StringComparison.Ordinal);
        Assert.Equal(!isReady, await IsTouchedAsync(fixture));
    }

    [Fact]
    public async Task Fence_CancelledAfterRequest_IsUnknown()
    {
        await using var fixture = await FenceLab.StartAsync();
        await CreateAsync(fixture);
        var fence = Deletion(fixture, _plane.Admin);
        var order = await FenceLab.OrderAsync(fence, await fixture.GetTargetAsync());
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(Cancellation);

        var fencing = fence.FenceAsync(order, stop.Token);
        await Eventually.Holds(() => IsTouchedAsync(fixture), "the pod is terminating");
        await stop.CancelAsync();

        Assert.Equal(
            new FenceResult.Unknown(
                $"The deletion of the pod {_space}/{Pod} was requested, but waiting for its end was cancelled."
            ),
            await fencing
        );
    }

    [Fact]
    public async Task CheckAvailability_TokenUnreadable_ReturnsError()
    {
        using var connection = UnreadableTokenFile.Connect(_directory);
        var fence = new PodFence(
            new ServerLookup(() => [], new FixedPod(new("shop", Pod), connection)),
            TimeProvider.System
        );

        var availability = await fence.CheckAvailabilityAsync(
            new RepairTarget("c", new("db-0"), "10.0.0.1", 5432, new(1), new(1), DateTimeOffset.UnixEpoch),
            Cancellation
        );

        Assert.StartsWith(
            "The request to the Kubernetes API failed: ",
            Assert.IsType<ActionAvailability.Impossible>(availability).Reason,
            StringComparison.Ordinal
        );
    }

    [Fact]
    public async Task CheckAvailability_NoPod_IsNotApplicable()
    {
        await using var fixture = await FenceLab.StartAsync();
        var fence = new PodFence(fixture.Configure(RepairOptions.Default), TimeProvider.System);

        Assert.Equal(
            ActionAvailability.NotApplicable,
            await fence.CheckAvailabilityAsync(await fixture.GetTargetAsync(), Cancellation)
        );
    }

    private protected override Task<IFence> FenceAsync(FenceLab fixture) => FenceAsync(fixture, isEnded: true);

    private protected override async Task<bool> IsTouchedAsync(FenceLab fixture) =>
        await FindAsync() is not { Metadata.DeletionTimestamp: null };

    async Task<IFence> FenceAsync(FenceLab fixture, bool isEnded)
    {
        await CreateAsync(fixture);
        _kubelet = ActAsKubeletAsync(isEnded ? fixture.Servers.Lab : null);
        return Deletion(fixture, _plane.Admin);
    }

    async Task CreateAsync(FenceLab fixture)
    {
        _plane = await kube.StartedAsync();
        _space = await kube.NamespaceAsync();
        await CreatePodAsync(fixture.Loser.Host);
    }

    PodFence Deletion(FenceLab fixture, KubernetesConnection connection) =>
        new(fixture.Configure(RepairOptions.Default, new(new(_space, Pod), connection)), TimeProvider.System);

    /// <summary>
    /// Creates a pod that is assigned to a node, so that it only disappears when the kubelet confirms its end.
    /// </summary>
    Task CreatePodAsync(string address, string name = Pod, string owner = "", bool isReady = false) =>
        _plane.CreateAsync(
            _space,
            JsonNode
                .Parse(
                    $$"""
                    {
                      "apiVersion": "v1", "kind": "Pod", "metadata": { "name": "{{name}}", "ownerReferences": [{{owner}}] },
                      "spec": {
                        "nodeName": "node-a", "terminationGracePeriodSeconds": 20,
                        "containers": [{ "name": "postgres", "image": "postgres" }]
                      },
                      "status": {
                        "podIP": "{{address}}", "podIPs": [{ "ip": "{{address}}" }], "phase": "Running",
                        "conditions": [{ "type": "Ready", "status": "{{isReady}}" }]
                      }
                    }
                    """
                )!
                .AsObject()
        );

    /// <summary>Acts as the kubelet: stops the server of a terminating pod, and then removes the pod.</summary>
    async Task ActAsKubeletAsync(LabCluster? lab)
    {
        while (await FindAsync() is { } pod)
        {
            if (pod.Metadata.DeletionTimestamp is { })
            {
                if (lab is not null)
                    await lab.StopAsync(1, _end.Token);
                await _plane.DeleteAsync(_space, ObjectKind.Pod, Pod);
                return;
            }
            await Task.Delay(TimeSpan.FromMilliseconds(200), TimeProvider.System, _end.Token);
        }
    }

    Task<PodResource?> FindAsync() => new PodClient(_plane.Admin, new PodName(_space, Pod)).FindAsync(Cancellation);

    /// <summary>Creates a kubeconfig for an account that may only list pods.</summary>
    async Task<string> PoorAsync()
    {
        var meta = new V1ObjectMeta { Name = "poor" };
        await _plane.Client.CoreV1.CreateNamespacedServiceAccountAsync(
            new V1ServiceAccount { Metadata = meta },
            _space,
            cancellationToken: Cancellation
        );
        await _plane.Client.RbacAuthorizationV1.CreateNamespacedRoleAsync(
            new V1Role
            {
                Metadata = meta,
                Rules =
                [
                    new V1PolicyRule
                    {
                        ApiGroups = [""],
                        Resources = ["pods"],
                        Verbs = ["list"],
                    },
                ],
            },
            _space,
            cancellationToken: Cancellation
        );
        await _plane.Client.RbacAuthorizationV1.CreateNamespacedRoleBindingAsync(
            new V1RoleBinding
            {
                Metadata = meta,
                RoleRef = new V1RoleRef
                {
                    ApiGroup = "rbac.authorization.k8s.io",
                    Kind = "Role",
                    Name = "poor",
                },
                Subjects =
                [
                    new Rbacv1Subject
                    {
                        Kind = "ServiceAccount",
                        Name = "poor",
                        NamespaceProperty = _space,
                    },
                ],
            },
            _space,
            cancellationToken: Cancellation
        );
        return _plane.WriteKubeconfig(_directory["kubeconfig"], await _plane.CreateTokenAsync(_space, "poor"));
    }
}

/// <summary>Drops the response to a deletion, and those to the next requests.</summary>
sealed class LostResponseHandler : DelegatingHandler
{
    int _left;

    protected override async Task<HttpResponseMessage> SendAsync(
        HttpRequestMessage request,
        CancellationToken cancellationToken
    )
    {
        var answer = await base.SendAsync(request, cancellationToken);
        if (request.Method == HttpMethod.Delete)
            _left = 3;
        if (_left == 0)
            return answer;
        _left--;
        answer.Dispose();
        throw new SocketException((int)SocketError.ConnectionReset);
    }
}

/// <summary>Loses the first request to delete, before the API server has received it.</summary>
sealed class LostDeletionHandler : DelegatingHandler
{
    int _deletions;

    protected override Task<HttpResponseMessage> SendAsync(
        HttpRequestMessage request,
        CancellationToken cancellationToken
    ) =>
        request.Method == HttpMethod.Delete && ++_deletions == 1
            ? throw new SocketException((int)SocketError.ConnectionReset)
            : base.SendAsync(request, cancellationToken);
}
