using k8s;
using k8s.Models;
using Primacy.Tests.Kubernetes;
using Xunit;

namespace Primacy.Tests.Deployment;

/// <summary>Checks the permissions of the chart's service account by asking the API server.</summary>
/// <param name="plane">The control plane.</param>
/// <param name="ns">The namespace of the account.</param>
sealed class ServiceAccountPermissions(ControlPlane plane, string ns)
{
    static readonly string[] Verbs =
    [
        "get",
        "list",
        "watch",
        "create",
        "update",
        "patch",
        "delete",
        "deletecollection",
        "impersonate",
        "escalate",
        "bind",
    ];

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    /// <summary>Waits until new roles take effect, which takes the API server a moment.</summary>
    public Task GrantedAsync(IEnumerable<string> rights) =>
        Eventually.Holds(
            async () =>
            {
                foreach (var right in rights)
                {
                    if (right.Split(' ', '/') is not [var verb, var group, var resource])
                        throw new ArgumentException(
                            $"'{right}' is not a permission of the form 'verb group/resource'.",
                            nameof(rights)
                        );
                    if (!await MayAsync(group, resource, verb, ns, null, Cancellation))
                        return false;
                }
                return true;
            },
            "the permissions take effect"
        );

    /// <summary>Lists all permissions of the service account as "verb group/resource".</summary>
    public async Task<string[]> AllowedAsync(string within, string? name = null)
    {
        var allowed = new List<string>();
        await Parallel.ForEachAsync(
            (await ResourcesAsync()).SelectMany(_ => Verbs, (one, verb) => (one.Group, one.Resource, Verb: verb)),
            new ParallelOptions { MaxDegreeOfParallelism = 8, CancellationToken = Cancellation },
            async (one, cancellation) =>
            {
                if (await MayAsync(one.Group, one.Resource, one.Verb, within, name, cancellation))
                {
                    lock (allowed)
                        allowed.Add($"{one.Verb} {one.Group}/{one.Resource}");
                }
            }
        );
        return [.. allowed.Order(StringComparer.Ordinal)];
    }

    async Task<bool> MayAsync(
        string group,
        string resource,
        string verb,
        string within,
        string? name,
        CancellationToken cancellation
    )
    {
        var review = new V1SubjectAccessReview
        {
            Spec = new V1SubjectAccessReviewSpec
            {
                User = $"system:serviceaccount:{ns}:primacy",
                ResourceAttributes = new V1ResourceAttributes
                {
                    Group = group,
                    Resource = resource.Split('/')[0],
                    Subresource = resource.Contains('/') ? resource.Split('/')[1] : null,
                    Verb = verb,
                    NamespaceProperty = within,
                    Name = name,
                },
            },
        };
        var answer = await plane.Client.AuthorizationV1.CreateSubjectAccessReviewAsync(
            review,
            cancellationToken: cancellation
        );
        return answer.Status.Allowed;
    }

    /// <summary>Lists all resources of the API server, including subresources, and CloudNativePG's.</summary>
    async Task<IReadOnlyList<(string Group, string Resource)>> ResourcesAsync()
    {
        var all = new List<(string, string)>
        {
            ("postgresql.cnpg.io", "clusters"),
            ("postgresql.k8s.enterprisedb.io", "clusters"),
            ("discovery.k8s.io", "endpointslices"),
        };
        var core = await plane.Client.CoreV1.GetAPIResourcesAsync(Cancellation);
        all.AddRange(core.Resources.Select(one => ("", one.Name)));
        var apps = await plane.Client.AppsV1.GetAPIResourcesAsync(Cancellation);
        all.AddRange(apps.Resources.Select(one => ("apps", one.Name)));
        var leases = await plane.Client.CoordinationV1.GetAPIResourcesAsync(Cancellation);
        all.AddRange(leases.Resources.Select(one => ("coordination.k8s.io", one.Name)));
        var roles = await plane.Client.RbacAuthorizationV1.GetAPIResourcesAsync(Cancellation);
        all.AddRange(roles.Resources.Select(one => ("rbac.authorization.k8s.io", one.Name)));
        return all;
    }
}
