using Primacy.Topology;

namespace Primacy.Repair.Routers;

// The choice of the next request to a pgpool, from the state of its backends.
internal sealed partial class PgpoolRouter
{
    sealed record Backend(PcpBackend State, Member? Member);

    /// <summary>The next request, or the result if there is none.</summary>
    sealed record Change(PcpRequest Request, int Id, string Name, StepResult? Result)
    {
        /// <summary>True if writes go to the right backend without it, so that a repair can go on.</summary>
        public bool IsOptional { get; init; }

        /// <inheritdoc cref="PrimaryMove.AllowsScript"/>
        public bool AllowsScript { get; init; } = true;

        public static Change Of(PcpRequest request, Backend backend) =>
            new(request, backend.State.Id, backend.Member!.Id.Name, null);

        public static Change Done(string outcome) => new(PcpRequest.None, 0, "", StepResult.Done(outcome));

        public static Change Failed(string outcome) => new(PcpRequest.None, 0, "", StepResult.Failed(outcome));

        public override string ToString() => $"{Request.ToString().ToLowerInvariant()} {Name} (node {Id})";
    }

    /// <summary>The steps that point one pgpool to a primary.</summary>
    /// <param name="isCautious">True to leave a pgpool alone that may see other servers than Primacy does.</param>
    sealed class PrimaryMove(ClusterView view, InstanceId primary, bool awaitsSearch, bool isCautious)
    {
        bool _isAttachRequested;

        /// <summary>The backends that were attached at first. A promotion detaches them.</summary>
        int[]? _attached;

        /// <summary>
        /// False if a promotion must not run follow_primary_command. pgpool's sample script rewinds the other servers.
        /// </summary>
        public bool AllowsScript { get; init; } = true;

        public Change Next(Backend[] backends)
        {
            _attached ??= [.. backends.Where(one => one.State.IsAttached).Select(one => one.State.Id)];
            if (backends.FirstOrDefault(one => one.Member?.Id == primary) is not { } keep)
                return Change.Failed(
                    backends.Any(IsSilent)
                        ? $"gets no response from {primary}"
                        : $"has no backend for {primary}: use the same host and port as in pgpool.conf"
                );
            // The report that led here may be older than pgpool's own failover.
            if (isCautious && backends.FirstOrDefault(IsUnreachablePrimary) is { } unknown)
                return Change.Failed($"sends writes to {unknown.Member!.Id}, which may be a working primary");
            if (_isAttachRequested && !awaitsSearch && !HasPrimary(backends))
                return Change.Done(
                    "has no primary yet, and handles no request while it searches for one. If clients do not get through, restart it with -D"
                );
            if (isCautious && keep.State is { IsAttached: false, IsReachable: false })
                return Change.Failed($"cannot resolve or reach {primary} yet");
            if (!keep.State.IsAttached)
            {
                _isAttachRequested = true;
                return Change.Of(PcpRequest.Attach, keep);
            }
            if (!keep.State.IsPrimary)
                return Change.Of(PcpRequest.Promote, keep) with { AllowsScript = AllowsScript };
            var followers = view.FollowersOf(keep.Member!)
                .Where(member => member.State is not null)
                .Except(RouterCorrection.FindCutOff(view, keep.Member!.Id))
                .ToArray();
            // Other primaries come first: after each attachment, pgpool chooses again among the attached primaries.
            if (backends.FirstOrDefault(one => one != keep && IsAttachedPrimary(one)) is { } other)
                return Change.Of(PcpRequest.Detach, other) with { IsOptional = true };
            // Their rows are outdated. Only in pods does a probe attach them again when they follow the primary.
            if (view.InPods && backends.FirstOrDefault(IsAttachedElsewhere) is { } outdated)
                return Change.Of(PcpRequest.Detach, outdated) with { IsOptional = true };
            // After an attachment, pgpool 4.3 waits for a frozen server, even if that is detached.
            if (
                !backends.Any(IsSilent)
                && backends.FirstOrDefault(one => IsDetachedByMove(one) && followers.Contains(one.Member))
                    is { } standby
            )
                return Change.Of(PcpRequest.Attach, standby) with { IsOptional = true };
            return Change.Done($"sends writes to {primary}");

            // After an ordinary failover, a running standby is about to follow the new primary.
            bool IsAttachedElsewhere(Backend one) =>
                one != keep
                && one is { State.IsAttached: true, Member: { } member }
                && !followers.Contains(member)
                && (view.Primaries.Count > 1 || view.IsDown(member));
        }

        bool IsUnreachablePrimary(Backend backend) =>
            backend is { State: { IsAttached: true, IsPrimary: true, IsReachable: not false }, Member: { } member }
            && view.IsUnreachable(member);

        bool IsDetachedByMove(Backend backend) =>
            backend.State is { IsAttached: false, IsReachable: not false } && _attached!.Contains(backend.State.Id);

        static bool IsAttachedPrimary(Backend backend) =>
            backend is { State.IsAttached: true, Member.State.Role: ServerRole.Primary };
    }
}
