using System.Diagnostics;
using Primacy.Postgres;
using Primacy.Repair;
using Primacy.Saving.Fetching;

namespace Primacy.Hooks;

/// <summary>
/// Makes systemd run <c>primacy guard --watch</c> beside the server, with the login of the HA manager. A password from
/// the manager's configuration goes into a file of the server's user, because everybody may read a unit.
/// </summary>
/// <param name="program">The words that start Primacy.</param>
/// <param name="isRequested">True with the option --watch, which also drops members that Patroni does not list.</param>
internal sealed class WatchHook(string[] program, bool isRequested) : IOfferedHook
{
    const string Renew = "Run: primacy hooks install";

    /// <summary>The time that a guard gets to log in on a busy host.</summary>
    static readonly TimeSpan StartTime = TimeSpan.FromSeconds(30);

    public string Name => MemberHooks.WatchName;

    public string Question => "Keep the guard running?";

    public string Instruction => "To keep the guard running, run: primacy hooks install --watch";

    public string[] Explain(ManagedMember member) =>
        [
            "A primary that is cut off from its standbys acknowledges commits, which are lost if one is promoted.",
            "A running guard makes those commits wait, unless Primacy's service still reaches that primary.",
        ];

    public bool IsExpected(ManagedMember member) => UnitOf(member).List() is not [] || member.IsMarked(Name);

    public async Task<List<HookChange>> PlanInstallAsync(ManagedMember member, CancellationToken cancellation)
    {
        var unit = UnitOf(member);
        WatchSetup setup;
        try
        {
            setup = await ReadSetupAsync(member, cancellation);
        }
        catch (HookException obstacle) when (IsExpected(member))
        {
            // That must not keep the other hooks from being renewed.
            var notice = HookChange.Notice($"The running guard keeps its settings, because {obstacle.Message}");
            return unit.Read() is { } installed
                ?
                [
                    notice,
                    .. await unit.PlanWriteAsync(installed, mustRestart: false, cancellation),
                    .. PlanMark(member),
                ]
                : [notice];
        }
        if (setup.Need is not WatchNeed.Needed && !IsExpected(member))
            return [HookChange.Notice(Describe(member, setup.Need))];
        var password = PlanPassword(member, setup);
        var writes = await unit.PlanWriteAsync(TextOf(member, setup), !password.IsDone, cancellation);
        return
        [
            // A guard that cannot log in holds nothing, so it must not replace one that works.
            new($"Try {member.ManagerName}'s login on the members", stop => TryAsync(member, setup, stop))
            {
                IsDone = writes is [],
            },
            password,
            .. writes,
            .. PlanMark(member),
        ];
    }

    public Task<List<HookChange>> PlanRemoveAsync(ManagedMember member, CancellationToken cancellation) =>
        Task.FromResult<List<HookChange>>([.. UnitOf(member).PlanDelete(), member.Unmark(Name)]);

    public async Task<string> TestAsync(ManagedMember member, CancellationToken cancellation)
    {
        var unit = UnitOf(member);
        if (!File.Exists(unit.Path) || !member.IsMarked(Name))
            throw new HookException($"the running guard is not installed for {member.DataDirectory}. {Renew}");
        if (!unit.IsEnabled)
            throw new HookException($"{unit.Name} does not start at boot. {Renew}");
        if (Systemd.IsRunning && !await unit.IsActiveAsync(cancellation))
            throw new HookException($"{unit.Name} is not running: see 'journalctl -u {unit.Name}'. {Renew}");
        if (!member.IsRunning)
            return "is installed. 'primacy hooks check' tries it when the server runs.";
        var setup = await ReadSetupAsync(member, cancellation);
        if (unit.Read() != TextOf(member, setup) || !PlanPassword(member, setup).IsDone)
            throw new HookException(
                $"the members, {member.ManagerName}'s settings or Primacy have changed since {unit.Name} was "
                    + $"installed. {Renew}"
            );
        var logins = await TryAsync(member, setup, cancellation);
        if (Systemd.IsRunning && !await AwaitSessionAsync(member, setup, cancellation))
            throw new HookException(
                $"{unit.Name} runs, but does not watch the server: see 'journalctl -u {unit.Name}'"
            );
        return Systemd.IsRunning
            ? $"works, and runs as {unit.Name}. {logins}"
            : $"works, but systemd does not run, so nothing has started {unit.Name}. {logins}";
    }

    /// <summary>The unit's restrictions do not apply to the test of the login, so only this proves the unit.</summary>
    static async Task<bool> AwaitSessionAsync(ManagedMember member, WatchSetup setup, CancellationToken cancellation)
    {
        const string Sql =
            $"SELECT EXISTS (SELECT FROM pg_stat_activity WHERE starts_with(application_name, '{GuardSessionName.Start}'))";
        for (
            var clock = Stopwatch.StartNew();
            clock.Elapsed < StartTime;
            await Task.Delay(StartTime / 100, TimeProvider.System, cancellation)
        )
        {
            if ((await setup.Login.QueryAsync(member, setup.Servers[0], Sql, cancellation)).Output.Trim() is "t")
                return true;
        }
        return false;
    }

    WatchUnit UnitOf(ManagedMember member) => new(member, program);

    static string PassFileOf(ManagedMember member) => $"{member.HookDirectory}/watch.pgpass";

    static string Describe(ManagedMember member, WatchNeed need) =>
        need is WatchNeed.Witness
            ? "A witness needs no running guard, because clients do not write to it."
            : $"{member.ManagerName} lists no other member, and a single member needs no running guard.";

    Task<WatchSetup> ReadSetupAsync(ManagedMember member, CancellationToken cancellation) =>
        member.IsRunning
            ? WatchSetup.ReadAsync(member, isRequested ? [] : [.. UnitOf(member).ReadOthers()], cancellation)
            : throw new HookException($"the guard takes the members from {member.ManagerName}: start the server first");

    HookChange[] PlanMark(ManagedMember member) =>
        [
            .. member.SetNote(HookNotes.Removed + Name, null),
            .. member.Mark(Name, "--watch", UnitOf(member).Path, program[^1]),
        ];

    static HookChange PlanPassword(ManagedMember member, WatchSetup setup) =>
        setup.Login.PassFileText is { } text
            ? member.Write(PassFileOf(member), text, ManagedMember.Private)
            : member.Delete(PassFileOf(member));

    string TextOf(ManagedMember member, WatchSetup setup) =>
        UnitOf(member)
            .TextOf(
                CommandOf(member, setup with { Login = setup.Login.WithPassFile(PassFileOf(member)) }),
                setup.Servers.Skip(1)
            );

    string[] CommandOf(ManagedMember member, WatchSetup setup) =>
        [
            .. program,
            "guard",
            "-D",
            member.DataDirectory,
            setup.Login.ConninfoOf(setup.Servers),
            "--watch",
            .. setup.Patroni?.Options ?? [],
        ];

    async Task<string> TryAsync(ManagedMember member, WatchSetup setup, CancellationToken cancellation) =>
        GuardHook.ReadLoginCheck(
            await setup.Login.RunAsync(member, [.. CommandOf(member, setup), "--check-login"], cancellation)
        );
}
