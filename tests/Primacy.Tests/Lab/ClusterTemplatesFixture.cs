using Primacy.Lab.Servers;
using Xunit;

[assembly: AssemblyFixture(typeof(Primacy.Tests.Lab.ClusterTemplatesFixture))]

namespace Primacy.Tests.Lab;

/// <summary>Lets the labs of all tests share the results of initdb.</summary>
public sealed class ClusterTemplatesFixture : IAsyncDisposable
{
    readonly CleanupProcess _cleanup;

    public ClusterTemplatesFixture()
    {
        var account = ServerAccount.Choose();
        var directory = Path.Combine(Path.GetTempPath(), $"primacy-templates-{Guid.NewGuid():N}");
        account.CreateDirectory(directory);
        _cleanup = CleanupProcess.Start(directory);
        ClusterTemplates.Shared = new ClusterTemplates(directory, account, TimeProvider.System);
    }

    public ValueTask DisposeAsync() => _cleanup.DisposeAsync();
}
