using Primacy.Peers.Stacks;

namespace Primacy.Bench.Operations;

/// <summary>The commands with which a DBA works under an HA manager.</summary>
internal abstract class ClusterManager(Site site, ManagedStack stack)
{
    public ManagedStack Stack => stack;

    /// <summary>The name of the manager's file in a member's home.</summary>
    public abstract string FileName { get; }

    /// <summary>True if the standbys have copies of the subscriber's slot.</summary>
    public abstract bool KeepsLogicalSlots { get; }

    protected Site Site => site;

    protected StackHosts Hosts => site.Hosts;

    protected HostSystems Systems => site.Systems;

    public abstract Task PrepareHostAsync(string node);

    /// <summary>Creates the cluster, with db1 as its primary.</summary>
    public abstract Task CreateAsync();

    /// <summary>Adds what Primacy's manual asks for under this manager, after <c>init</c>.</summary>
    public virtual Task CompleteConfigurationAsync() => Task.CompletedTask;

    /// <summary>Has the manager and its router use the members that the stack has now.</summary>
    /// <param name="retired">A member that is gone; null if one was added.</param>
    public abstract Task ChangeMembersAsync(string? retired);

    /// <summary>Waits until a whole cluster can fail over.</summary>
    public abstract Task WaitUntilReadyAsync();

    /// <summary>Does what the routers need when the primary is back after a stop.</summary>
    public virtual Task ReopenRoutersAsync() => Task.CompletedTask;

    public abstract Task PauseAsync();

    public abstract Task ResumeAsync();

    /// <summary>Stops the manager and the server of a member.</summary>
    public abstract Task StopAsync(string node);

    /// <summary>Keeps the manager of a standby from acting, while its server runs.</summary>
    public abstract Task SuspendAsync(string node);

    /// <summary>Ends <see cref="SuspendAsync"/>.</summary>
    public abstract Task ContinueAsync(string node);

    /// <summary>Starts all that a member's host starts when it boots.</summary>
    public virtual Task BootAsync(string node) => stack.BootAsync(node);

    /// <summary>Restarts the server of a member, without a failover.</summary>
    public abstract Task RestartAsync(string node);

    public abstract Task SwitchOverAsync(string candidate);

    /// <summary>Replaces the data of a stopped server while its manager runs.</summary>
    public abstract Task ReinitializeAsync(string node);

    /// <summary>Prepares the running primary for pg_upgrade.</summary>
    public virtual Task BeginUpgradeAsync() => Task.CompletedTask;

    /// <summary>Names the new data directory and programs in the files of a stopped member.</summary>
    public abstract Task ConfigureUpgradeAsync(string node, string formerData);

    /// <summary>Starts the primary after pg_upgrade.</summary>
    public abstract Task StartUpgradedAsync(string formerData);

    /// <summary>Gives the manager of a member the superuser's new password.</summary>
    public abstract Task ChangePasswordAsync(string node, string former);
}
