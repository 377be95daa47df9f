using System.Text.Json.Nodes;
using Primacy.Hooks;
using Primacy.Lab;
using Primacy.Tests.DataDirectory;
using Xunit;

namespace Primacy.Tests.Hooks;

/// <summary><c>primacy hooks</c> for a server whose Patroni is stopped, and is only asked for its version.</summary>
public sealed class HooksCommandTests : IAsyncLifetime
{
    /// <summary>dpkg has a database of its own.</summary>
    const string Variables = "export PATH=$PWD:$PATH:/usr/sbin DPKG_ADMINDIR=$PWD/dpkg";

    /// <summary>No test here connects to it.</summary>
    static readonly string Token = $"primacy-catch-up https://127.0.0.1:1/ {new string('A', 64)} {new string('B', 64)}";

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
        await _host.ShellAsync("test -e linked.rescue/hooks/rewind && p.yml.hooks/bin/pg_rewind --help");
        await HooksAsync("install", 0, "Nothing needs to be changed");

        // The service must not see a hook whose files are gone.
        await _host.ShellAsync("mv p.yml.hooks gone && [ ! -e linked.rescue/hooks/rewind ] && mv gone p.yml.hooks");

        await _host.ShellAsync("chmod -w linked.rescue/");
        await HooksAsync("check", 1, "must be writable");
        await _host.ShellAsync("chmod u+w linked.rescue/ && cp original.yml p.yml");
        await HooksAsync("check", 1, "without the hook");
        await _host.ShellAsync("sed -i 's/: on/: off/' p.yml");
        await HooksAsync("install", 1, "use_pg_rewind=true");
        await HooksAsync("install -D /other", 1, "found for /other");
    }

    [Theory]
    [InlineData("4.1.4")]
    [InlineData("3.0.2")]
    public async Task Json_ReportsExactlyWhetherSomethingChanges(string version)
    {
        await SetVersionAsync(version);
        const string IsUntouched = "cmp p.yml original.yml && [ -z \"$(find . -name '*.rescue' -o -name '*.hooks')\" ]";

        Assert.False(await ChangesAsync("remove --yes --purge"));
        Assert.True(await ChangesAsync("install --dry-run"));
        await HooksAsync("install --output json", 1, "requires --yes or --dry-run");
        await _host.ShellAsync(IsUntouched);

        foreach (var command in (string[])["install", "remove", "remove --purge"])
        {
            Assert.True(await ChangesAsync($"{command} --dry-run"), command);
            Assert.True(await ChangesAsync($"{command} --yes"), command);
            Assert.False(await ChangesAsync($"{command} --yes"), command);
        }
    }

    [Fact]
    public async Task Install_BesideACommandWithAPassword_DoesNotShowIt()
    {
        await UseNewVolumeAsync();
        await _host.ShellAsync("echo '  pre_promote: /fence --password hunter2' >>p.yml");

        Assert.True(await ChangesAsync("install --yes --catch-up --token-file token"));

        await _host.ShellAsync("if grep hunter2 out errors; then exit 1; fi");
    }

    /// <summary>The manual's lines, as a generator writes them.</summary>
    [Theory]
    [Trait("Category", "Long")]
    [InlineData("p.yml", "4.1.4", 0, false)]
    [InlineData("p.yml", "4.1.4", 1, true)]
    [InlineData("p.yml", "3.0.2", 0, true)]
    [InlineData("r.conf", "", 2, false)]
    public async Task Hooks_InAGeneratedFile_AreInstalledWithoutAnEdit_AndStayWhileItNamesThem(
        string file,
        string version,
        int line,
        bool isJson
    )
    {
        await SetVersionAsync(version);
        await WriteRepmgrFileAsync();
        var hooks = $"{_lab.Directory}/{file}.hooks";
        var manual = await File.ReadAllLinesAsync(
            Golden.Beside("../../docs/guides", "hooks.md"),
            TestContext.Current.CancellationToken
        );
        var catchUp = manual
            .Where(one => one.Contains(".hooks/before-promotion", StringComparison.Ordinal))
            .ElementAt(line)
            .Replace("/etc/patroni/config.yml.hooks", hooks, StringComparison.Ordinal)
            .Replace("/etc/repmgr.conf.hooks", hooks, StringComparison.Ordinal);
        var text = file is "r.conf"
            ? $"data_directory = '{_lab.Directory}/linked'\npg_bindir = '{hooks}/bin/'\n{catchUp}"
            : $"{await _host.ShellAsync("cat p.yml")}  bin_name:\n    pg_rewind: {hooks}/bin/pg_rewind\n{catchUp}";
        if (isJson)
            text = PatroniFile.Read(file, text).Value!.ToJsonString();
        await File.WriteAllTextAsync($"{_lab.Directory}/generated", text, TestContext.Current.CancellationToken);
        await _host.ShellAsync($"cp {file} plain && cp generated {file} && echo '{Token}' >token");
        // A running member would ask the service.
        await _lab.StopAsync(1, TestContext.Current.CancellationToken);

        Assert.True(await ChangesAsync("install --yes --catch-up --token-file token", file));
        Assert.False(await ChangesAsync("install --yes", file));
        await HooksAsync("check", 0, "The rewind hook works", file);
        await HooksAsync("remove", 1, "take the hook out of that setting", file);

        await _host.ShellAsync($"cmp {file} generated && {hooks}/bin/pg_rewind --help | grep -e --target-pgdata");
        foreach (var marker in (string[])["rewind", "catch-up"])
        {
            var lines = (await _host.ShellAsync($"cat linked.rescue/hooks/{marker}")).Split('\n');
            await _host.ShellAsync($"grep -v '^ *#' {lines[0]} | grep -qF -e '{lines[1]}'");
        }
        await _host.ShellAsync($"cp plain {file}");
        Assert.True(await ChangesAsync("remove --yes", file));
        await _host.ShellAsync($"[ ! -e {hooks} ]");
    }

    [Fact]
    public async Task Hooks_OnANewHost_AreInstalledAndRemoved_AndOutlastTheDataVolume()
    {
        await UseNewVolumeAsync();

        await HooksAsync("install --catch-up --token-file token", 0, "The catch-up hook is installed");
        await _host.ShellAsync("rm -r volume && p.yml.hooks/bin/pg_rewind --help");

        await HooksAsync("check", 1, "Run: primacy hooks install");
        await HooksAsync("remove", 0, "Restore pre_promote");
        await _host.ShellAsync("cmp p.yml original.yml && [ ! -e p.yml.hooks ] && [ ! -e volume ]");
    }

    [Fact]
    public async Task PrePromote_AfterAChangeOfTheDataDirectory_RunsThePresentDynamicScript()
    {
        await UseNewVolumeAsync();
        await HooksAsync("install --catch-up --token-file token", 0, "The catch-up hook is installed");
        await _host.ShellAsync(
            "mkdir upgraded && touch upgraded/postmaster.pid && sed -i s,volume/data,upgraded, p.yml"
        );
        var command = $"{PatroniConfiguration.Open($"{_lab.Directory}/p.yml", null).Get("pre_promote")}";

        Assert.Equal("promoted", await PromoteAsync("""{"postgresql": {}}"""));
        Assert.Equal("cancelled", await PromoteAsync("""{"postgresql": {"pre_promote": "false"}}"""));
        Assert.Equal("promoted", await PromoteAsync("""{"postgresql": {"pre_promote": "touch \"it ran\""}}"""));
        await _host.ShellAsync("[ -e 'it ran' ]");
        // The second run of this command would fail, which also ends a recursion.
        await _host.ShellAsync("echo 'mkdir once && p.yml.hooks/dynamic-pre-promote' >again");
        Assert.Equal("promoted", await PromoteAsync("""{"postgresql": {"pre_promote": "sh again"}}"""));

        async Task<string> PromoteAsync(string dynamic)
        {
            await _host.ShellAsync($"printf %s '{dynamic}' >upgraded/patroni.dynamic.json");
            return (await _host.ShellAsync($"{command} >log 2>&1 && echo promoted || echo cancelled")).Trim();
        }
    }

    [Fact]
    public async Task Install_OverHooksOfVersion04_MovesBothWithTheirOptions()
    {
        await UseNewVolumeAsync();
        await _host.ShellAsync(
            """
            old=$PWD/volume/data.rescue/hooks
            mkdir -p $old/bin && cp token $old/catch-up.token && touch $old/rewind $old/catch-up $old/bin/pg_rewind
            echo "exec primacy hooks catch-up --refuse-incomplete --timeout 1m -D data" >$old/before-promotion
            echo "  bin_name: { pg_rewind: $old/bin/pg_rewind } # bin_name is set by primacy hooks" >>p.yml
            echo "  pre_promote: sh -c true $old/before-promotion frozen # pre_promote is set by primacy hooks" >>p.yml
            """
        );

        await HooksAsync("install", 0, "The catch-up hook is installed");

        await _host.ShellAsync(
            """
            if grep -e rescue -e frozen p.yml; then exit 1; fi
            cmp token p.yml.hooks/catch-up.token
            grep -e '--refuse-incomplete --timeout 1m' p.yml.hooks/before-promotion
            p.yml.hooks/bin/pg_rewind --help | grep -e --target-pgdata
            """
        );
        await HooksAsync("install", 0, "Nothing needs to be changed");
    }

    [Fact]
    public async Task Repmgr_WithoutItsDataVolume_FindsTheProgramsThatItsFileNamesNow()
    {
        await WriteRepmgrFileAsync();
        await HooksAsync("install", 0, "The rewind hook is installed", "r.conf");

        await _host.ShellAsync("rm -r volume && mv programs upgraded && sed -i s,/programs,/upgraded, r.conf");

        Assert.StartsWith(
            "pg_basebackup (PostgreSQL)",
            await _host.ShellAsync("r.conf.hooks/bin/pg_basebackup --version"),
            StringComparison.Ordinal
        );
        await HooksAsync("remove", 0, "Restore pg_bindir", "r.conf");
    }

    [Theory]
    [InlineData("p.yml", "  pre_promote:")]
    [InlineData("r.conf", "promote_command =")]
    public async Task Command_ThatWasEditedBesideTheHook_IsNotReplacedByTheFormerOne(string file, string key)
    {
        await UseNewVolumeAsync();
        await WriteRepmgrFileAsync();
        await _host.ShellAsync($"echo '{key} /old-script' >>{file}");
        await HooksAsync("install --catch-up --token-file token", 0, "The catch-up hook is installed", file);

        await _host.ShellAsync($"sed -i '/^{key}/s,/old-script,/new-script,' {file}");

        await HooksAsync("install", 1, "set it to your own command alone", file);
        await HooksAsync("remove", 1, "set it to your own command alone", file);
        await _host.ShellAsync($"sed -i 's,^{key}.* #,{key} /new-script #,' {file} && rm -r volume");
        await HooksAsync("install", 0, "The catch-up hook is installed", file);
        await _host.ShellAsync($"grep '^{key}.*before-promotion.* /new-script' {file}");
        await HooksAsync("remove", 0, "Restore", file);
        Assert.Equal($"{key} /new-script\n", await _host.ShellAsync($"grep '^{key}' {file}"));
    }

    [Fact]
    public async Task Repmgr_InAGeneratedFileWithoutData_KeepsTheProgramsOfTheLastInstallation()
    {
        await WriteRepmgrFileAsync();
        await _host.ShellAsync(
            $"""
            sed -i s,/programs,/r.conf.hooks/bin, r.conf
            PATH=$PWD/programs:$PATH {TestedProgram.Path} hooks install --manager-config r.conf
            PATH=/usr/bin:/bin {TestedProgram.Path} hooks install --manager-config r.conf
            [ -e /usr/bin/pg_rewind ] || [ "$(readlink r.conf.hooks/bin/programs)" = "$PWD/programs" ]
            """
        );
    }

    [Fact]
    public async Task Repmgr_WhoseDirectoryWasReplacedBeforeTheComment_KeepsTheNewPrograms()
    {
        await WriteRepmgrFileAsync();
        await HooksAsync("install", 0, "The rewind hook is installed", "r.conf");

        await _host.ShellAsync("mv programs upgraded && sed -i s,r.conf.hooks/bin,upgraded, r.conf");

        await HooksAsync("install", 0, "The rewind hook is installed", "r.conf");
        await _host.ShellAsync("r.conf.hooks/bin/pg_basebackup --version");
        await HooksAsync("remove", 0, "Restore pg_bindir", "r.conf");
        Assert.EndsWith("/upgraded'\n", await _host.ShellAsync("grep ^pg_bindir r.conf"), StringComparison.Ordinal);
    }

    [Fact]
    public async Task PrePromote_ThatIsInheritedAndWasLeftOut_IsReported_AndDecidesAgain()
    {
        await UseNewVolumeAsync();
        await HooksAsync("install --catch-up --token-file token", 0, "The catch-up hook is installed");
        await _host.ShellAsync("echo '  <<: { pre_promote: mkdir fenced }' >>p.yml");

        await HooksAsync("check", 1, "does not run the inherited pre_promote");
        await HooksAsync("install", 0, "The catch-up hook is installed");

        var command = PatroniConfiguration.Open($"{_lab.Directory}/p.yml", null).Get("pre_promote");
        await _host.ShellAsync($"{command} && [ -d fenced ] && ! {command}");
        await _host.ShellAsync("sed -i 's,data_dir: .*,data_dir: volume/data,' p.yml");
        await HooksAsync("install", 1, "is relative, and Patroni does not run");
    }

    [Fact]
    public async Task PrePromote_ThatIsInheritedAndChanges_IsRenewedAndRemoved_UnlessTheHooksLineWasEdited()
    {
        await UseNewVolumeAsync();
        await _host.ShellAsync("echo '  <<: { pre_promote: /fence --old }' >>p.yml");
        await HooksAsync("install --catch-up --token-file token", 0, "The catch-up hook is installed");

        await _host.ShellAsync("sed -i '/<</s, --old,,' p.yml");
        await HooksAsync("check", 1, "Run: primacy hooks install");
        await HooksAsync("install", 0, "The catch-up hook is installed");
        Assert.DoesNotContain("--old", await _host.ShellAsync("cat p.yml"), StringComparison.Ordinal);

        await _host.ShellAsync("sed -i '/^  pre_promote/s,/fence,/edited,' p.yml");
        await HooksAsync("install", 1, "set it to your own command alone");

        await _host.ShellAsync("sed -i 's,/edited,/fence,; /<</d' p.yml");
        await HooksAsync("remove", 0, "Restore pre_promote");
        await _host.ShellAsync("cmp p.yml original.yml && [ ! -e p.yml.hooks ]");
    }

    [Fact]
    public async Task Check_IfPatroniMayDeleteTheData_Warns()
    {
        await SetVersionAsync("4.1.4");
        await _host.ShellAsync("echo '  remove_data_directory_on_rewind_failure: true' >>p.yml");

        await HooksAsync("install", 0, "Warning: with remove_data_directory_on_rewind_failure");
    }

    [Fact]
    public async Task Install_WithASocketInTheDataDirectory_NamesTheSetting()
    {
        await SetVersionAsync("4.1.4");
        await _host.SqlAsync(1, "ALTER SYSTEM SET unix_socket_directories = '/tmp', '.'");

        await HooksAsync("install", 1, "unix_socket_directories");
        await HooksAsync("check", 1, "unix_socket_directories");

        await _host.SqlAsync(1, "ALTER SYSTEM RESET unix_socket_directories");
        await HooksAsync("check", 0, "The rewind hook works");
        await _host.ShellAsync("echo \"  parameters: { unix_socket_directories: $PWD/linked }\" >>p.yml");
        await HooksAsync("check", 1, "unix_socket_directories");
    }

    [Fact]
    public async Task Install_WithTheCopiedLockFileOfASocket_Works()
    {
        await SetVersionAsync("4.1.4");
        await _host.ShellAsync("touch linked/.s.PGSQL.5432.lock");

        await HooksAsync("install", 0, "The rewind hook works");

        await _host.ShellAsync("touch linked/.s.PGSQL.5432");
        await HooksAsync("check", 1, ".s.PGSQL.5432 is left from");
    }

    [Fact]
    public async Task Install_WithAnEmptyMapFile_AdvisesACloneOnlyIfTheServerIsDown()
    {
        await SetVersionAsync("4.1.4");
        await _host.ShellAsync("mkdir linked/base/99999 && touch linked/base/99999/pg_filenode.map");

        await HooksAsync("install", 0, "The rewind hook works");

        await _lab.StopAsync(1, TestContext.Current.CancellationToken);
        await HooksAsync("check", 1, "No copy is saved. Copy the data directory");
    }

    [Fact]
    public async Task Check_AfterARewindThatHasEmptiedTheFiles_ListsTheCopy_AndAdvisesAClone()
    {
        await SetVersionAsync("4.1.4");
        await _host.ShellAsync(
            $$$"""
            sed -i /use_pg_rewind/d p.yml
            echo '{"postgresql": {"use_pg_rewind": true}}' | tee {{{_host.DirectoryOf(
                2
            )}}}/patroni.dynamic.json >linked/patroni.dynamic.json
            """
        );
        await HooksAsync("install", 0, "The rewind hook works");
        var source = _lab.Instances[1];
        await _host.SqlAsync(2, $"ALTER SYSTEM SET unix_socket_directories = '{source.SocketDirectory}', '.'");
        await _lab.StopAsync(2, TestContext.Current.CancellationToken);
        await _lab.StartAsync(2, TestContext.Current.CancellationToken);
        await _host.PromoteAsync(2, 1);
        await _host.SqlAsync(2, "CHECKPOINT");
        await _host.SqlAsync(1, "CREATE TABLE lost AS SELECT 1 AS id");
        await _lab.StopAsync(1, TestContext.Current.CancellationToken);

        await _host.ShellAsync(
            $"""
            ! p.yml.hooks/bin/pg_rewind -D {_host.DirectoryOf(1)} \
                --source-server 'host={source.SocketDirectory} port={source.RealPort} user=postgres'
            """
        );

        await HooksAsync("check", 1, $"Saved: {_host.DirectoryOf(1)}.rescue/rescue-");
        await HooksAsync("check", 1, "a rewind has emptied files");
        await HooksAsync("install", 1, "a rewind has emptied files");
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
    public async Task Install_WhileAnotherOneReplacesPgRewind_KeepsTheRealProgram()
    {
        await SetVersionAsync("3.0.2");
        // The last question of the plan is one to dpkg, so the other installation comes between plan and changes.
        await _host.ShellAsync(
            $"""
            printf '#!/bin/sh\nrm "$0"; {TestedProgram.Path} hooks install --manager-config p.yml; exit 1' >dpkg-query
            chmod +x dpkg-query
            """
        );

        await HooksAsync("install", 0, "The rewind hook works");

        await _host.ShellAsync($"[ ! -e dpkg-query ] && cmp programs/pg_rewind.distrib {_host.Programs}/pg_rewind");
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
            find p.yml p.yml.hooks linked.rescue linked.rescue/ -user root
            """,
            [],
            TestContext.Current.CancellationToken
        );

        Assert.Equal("p.yml", ofRoot);
    }

    async Task UseNewVolumeAsync()
    {
        await SetVersionAsync("4.1.4");
        await _host.ShellAsync($"sed -i s,/linked,/volume/data, p.yml original.yml && echo '{Token}' >token");
    }

    Task<string> WriteRepmgrFileAsync() =>
        _host.ShellAsync(
            """printf "data_directory = '%s'\npg_bindir = '%s'\n" $PWD/volume/data $PWD/programs >r.conf"""
        );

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

    async Task<bool> ChangesAsync(string arguments, string file = "p.yml")
    {
        var report = JsonNode.Parse(
            await _host.ShellAsync(
                $"""
                {Variables}
                {TestedProgram.Path} hooks {arguments} --output json --manager-config {file} >out 2>errors ||
                    (cat errors; exit 1)
                cat out
                """
            )
        )!;
        Assert.Equal(["changed", "changes"], report.AsObject().Select(one => one.Key));
        Assert.Equal(report["changes"]!.AsArray().Count > 0, (bool)report["changed"]!);
        return (bool)report["changed"]!;
    }

    async Task HooksAsync(string arguments, int exit, string expected, string file = "p.yml") =>
        Assert.Contains(
            expected,
            await _host.ShellAsync(
                $"{Variables}; set +e; {TestedProgram.Path} hooks {arguments} --manager-config {file}; [ $? = {exit} ]"
            ),
            StringComparison.Ordinal
        );
}
