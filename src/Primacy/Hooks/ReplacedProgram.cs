using Primacy.DataDirectory;

namespace Primacy.Hooks;

/// <summary>
/// Puts the wrapper in the place of pg_rewind, for a Patroni that cannot be given another program while it runs. A
/// diversion makes dpkg upgrade the real one. The wrapper leaves servers without the hook's marker alone.
/// </summary>
internal sealed class ReplacedProgram(ManagedMember member)
{
    const UnixFileMode ForAll =
        ManagedMember.Executable
        | UnixFileMode.GroupRead
        | UnixFileMode.GroupExecute
        | UnixFileMode.OtherRead
        | UnixFileMode.OtherExecute;

    const string Divert = """dpkg-divert --local --no-rename "$@" """;

    /// <summary>Another installation on this host may have replaced the program since the plan.</summary>
    const string Keep = $"""
        ln -Pf "$1" "$2.$$" || exit
        trap 'rm "$2.$$"' EXIT
        grep -q {RewindWrapper.Signature} "$2.$$" || ln -Pf "$2.$$" "$2"
        """;

    readonly string _directory = RejoinDirectories.ResolveLinks(member.Programs);

    public string Path => $"{_directory}/pg_rewind";

    public bool IsReplaced => File.Exists(Real) && RewindWrapper.IsAt(Path);

    string Real => Path + RewindWrapper.RealSuffix;

    public async Task<List<HookChange>> PlanAsync(CancellationToken cancellation)
    {
        if (!File.Exists(Path))
            throw new HookException($"{Path} does not exist: check Patroni's bin_dir");
        var writer = member with { Owner = await member.FindWriterAsync(_directory, cancellation) };
        var write = writer.Write(Path, RewindWrapper.Text, ForAll);
        if (RewindWrapper.IsAt(Path))
            return [write];
        if (await Account.Current.SucceedsAsync("""rpm -qf "$1" """, Path, cancellation))
            throw new HookException(
                $"the hook needs Patroni 3.0.3 or later here, because rpm would overwrite it in {Path}"
            );
        if (
            await IsDivertedAsync(cancellation)
            && File.Exists(Real)
            && Files.FileIdentity.Of(Real) != Files.FileIdentity.Of(Path)
        )
            throw new HookException($"{Path} is diverted for another program: see 'dpkg-divert --list'");
        var keep = writer.Run($"Keep the real pg_rewind as {Real}", Keep, Path, Real);
        return await Account.Current.SucceedsAsync("""dpkg-query -S "$1" """, Path, cancellation)
            ? [keep, writer.Run("Make dpkg upgrade it there, by dpkg-divert", Divert, "--add", Path), write]
            : [keep, write];
    }

    /// <summary>A wrapper that was installed by hand has no real program beside it, and stays.</summary>
    public async Task<List<HookChange>> PlanRestoreAsync(CancellationToken cancellation)
    {
        if (!IsReplaced)
            return [];
        var writer = member with { Owner = await member.FindWriterAsync(_directory, cancellation) };
        var restore = writer.Run($"Restore the real {Path}", """mv -f "$1" "$2" """, Real, Path);
        return await IsDivertedAsync(cancellation)
            ? [writer.Run($"Remove the diversion of {Path}", Divert, "--remove", Path), restore]
            : [restore];
    }

    Task<bool> IsDivertedAsync(CancellationToken cancellation) =>
        Account.Current.SucceedsAsync("""dpkg-divert --listpackage "$1" | grep -q .""", Path, cancellation);
}
