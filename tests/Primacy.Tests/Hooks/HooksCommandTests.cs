using Primacy.Hooks;
using Primacy.Lab;
using Primacy.Tests.DataDirectory;
using Xunit;

namespace Primacy.Tests.Hooks;

/// <summary><c>primacy hooks</c> for a server whose Patroni is stopped, and is only asked for its version.</summary>
[Trait("Category", "Slow")]
public sealed class HooksCommandTests : IAsyncLifetime
{
    /// <summary>dpkg has a database of its own.</summary>
    const string Variables = "export PATH=$PWD:$PATH:/usr/sbin DPKG_ADMINDIR=$PWD/dpkg";

    LabCluster _lab = null!;
    RejoinedServer _host = null!;

    public async ValueTask InitializeAsync()
    {
        _host = new(_lab = await RejoinedServer.StartLabAsync());
        await _host.ShellAsync(
            $"""
            mkdir -p programs dpkg/info dpkg/updates && touch dpkg/status
            ln -s {_host.Programs}/* programs && ln -s {_host.DirectoryOf(1)} linked
            printf 'postgresql:\n  data_dir: %s\n  bin_dir: %s\n  use_pg_rewind: on\n' $PWD/linked $PWD/programs >p.yml
            cp p.yml original.yml
            """
        );
    }

    public ValueTask DisposeAsync() => _lab.DisposeAsync();

    [Fact]
    public async Task Install_ForACurrentPatroni_SetsBinName_AndCheckNoticesItsLoss()
    {
        await SetVersionAsync("4.1.4");

        await HooksAsync("install --dry-run", 0, "bin_name: { pg_rewind:");
        await _host.ShellAsync($"cmp p.yml original.yml && [ ! -e {_host.DirectoryOf(1)}.rescue ]");
        await HooksAsync("install", 0, "The rewind hook works");
        await _host.ShellAsync("linked.rescue/hooks/bin/pg_rewind --help");
        await HooksAsync("install", 0, "Nothing needs to be changed");

        await _host.ShellAsync("chmod -w linked.rescue/");
        await HooksAsync("check", 1, "must be writable");
        await _host.ShellAsync("chmod u+w linked.rescue/ && cp original.yml p.yml");
        await HooksAsync("check", 1, "without the hook");
        await _host.ShellAsync("sed -i 's/: on/: off/' p.yml");
        await HooksAsync("install", 1, "use_pg_rewind=true");
        await HooksAsync("install -D /other", 1, "found for /other");
    }

    [Fact]
    public async Task Install_ForAnOldPatroni_SurvivesAnUpgradeOfPostgres()
    {
        Assert.SkipUnless(File.Exists("/usr/bin/dpkg-deb"), "dpkg is not installed");
        await SetVersionAsync("3.0.2");
        await InstallPackageAsync(1);
        await HooksAsync("install", 0, "dpkg-divert");

        await InstallPackageAsync(2);

        await HooksAsync("check", 0, "The rewind hook works");
        await HooksAsync("remove", 0, "Remove the diversion");
        await _host.ShellAsync("grep 'version 2' programs/pg_rewind && [ ! -s dpkg/diversions ]");
    }

    [Fact]
    public async Task Install_AsRoot_EditsRootsFile_AndLeavesTheRestToTheServersUser()
    {
        Assert.SkipUnless(Environment.IsPrivilegedProcess, "this needs root");
        await SetVersionAsync("4.1.4");

        var ofRoot = await Account.Current.RunScriptAsync(
            $"""
            cd {_lab.Directory}
            {Variables}
            chown root p.yml
            {TestedProgram.Path} hooks install --manager-config p.yml >&2
            find p.yml linked.rescue linked.rescue/ -user root
            """,
            [],
            TestContext.Current.CancellationToken
        );

        Assert.Equal("p.yml", ofRoot);
    }

    Task<string> SetVersionAsync(string version) =>
        _host.ShellAsync($"printf '#!/bin/sh\\necho patroni {version}' >patroni && chmod +x patroni");

    Task<string> InstallPackageAsync(int version) =>
        _host.ShellAsync(
            $"""
            {Variables}
            umask 022 && mkdir -p deb/DEBIAN deb/$PWD/programs
            printf 'Package: server\nVersion: {version}\nArchitecture: all\n' >deb/DEBIAN/control
            printf '#!/bin/sh\n# version {version}\n{_host.Programs}/pg_rewind "$@"' >deb/$PWD/programs/pg_rewind
            chmod +x deb/$PWD/programs/pg_rewind
            dpkg-deb -Znone -b deb server.deb
            dpkg --force-not-root --log=dpkg/log -i server.deb
            """
        );

    async Task HooksAsync(string arguments, int exit, string expected) =>
        Assert.Contains(
            expected,
            await _host.ShellAsync(
                $"{Variables}; set +e; {TestedProgram.Path} hooks {arguments} --manager-config p.yml; [ $? = {exit} ]"
            ),
            StringComparison.Ordinal
        );
}
