using System.Text.Json.Nodes;
using Primacy.Hooks;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Hooks;

/// <summary>The edits of the managers' files, and their reversal.</summary>
public sealed class ManagerConfigurationTests : IDisposable
{
    const string Hostile = "/a b/it's \"x\" \\n #: {ü}";

    readonly TemporaryDirectory _files = new();

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public void Dispose() => _files.Dispose();

    [Theory]
    [InlineData("p.yml", "postgresql:\n  other: x\n", null)]
    [InlineData("p.yml", "postgresql: # c\r\n    key: old # c\r\n\r\n    other: x", "old")]
    [InlineData(
        "p.yml",
        "dcs:\n postgresql:\n  key: no\npostgresql:\n other: x\n key: >-\n  a\n  b\ntags: {}\n",
        "a b"
    )]
    [InlineData("p.yml", "x: &x { key: inherited }\npostgresql:\n  <<: *x\n  other: x\n", "inherited")]
    [InlineData("p.yml", "postgresql:\n  key: first\n  other: x\n  key: last\n", "last")]
    [InlineData("r.conf", "other=x", null)]
    [InlineData("r.conf", "key = first\n#key='no'\nkey 'it''s' # c\nkey_2=no\nother='x'\n", "it's")]
    public async Task Setting_SetTwiceAndReset_LeavesTheFileAsItWas(string name, string text, string? former)
    {
        var file = Open(name, text);

        await file.Set("key", "first").ApplyAsync(Cancellation);
        await file.Set("key", Hostile).ApplyAsync(Cancellation);

        Assert.Equal(
            (Hostile, former, "x"),
            ($"{file.Get("key")}", file.GetFormer("key")?.ToString(), $"{file.Get("other")}")
        );
        Assert.True(file.Set("key", Hostile).IsDone);
        await file.Reset("key").ApplyAsync(Cancellation);
        Assert.Equal(text, await File.ReadAllTextAsync(file.Path, Cancellation));
    }

    [Fact]
    public async Task Patroni_LocalSetting_OverridesTheDynamicOne()
    {
        Open("patroni.dynamic.json", """{"postgresql": {"bin_name": {"initdb": "own"}}}""");
        var file = Open("p.yml", $"postgresql:\n  data_dir: {_files[""]}\n");

        await file.Set("bin_name", new JsonObject { ["pg_rewind"] = "hooks/bin/x" }).ApplyAsync(Cancellation);

        Assert.Equal(
            ("hooks/bin/x", "own"),
            ($"{file.Get("bin_name")!["pg_rewind"]}", $"{file.GetFormer("bin_name")!["initdb"]}")
        );
    }

    [Fact]
    public async Task File_BecomesALinkBeforeTheChange_IsNotFollowed()
    {
        var (change, other) = (Open("r.conf", "key = own").Set("key", "x"), Open("other", "text"));
        File.Delete(_files["r.conf"]);
        File.CreateSymbolicLink(_files["r.conf"], other.Path);

        await Assert.ThrowsAsync<HookException>(() => change.ApplyAsync(Cancellation));

        Assert.Equal("text", await File.ReadAllTextAsync(other.Path, Cancellation));
    }

    [Theory]
    [InlineData("chown nobody")]
    [InlineData("chmod o+w")]
    public async Task Root_BelowADirectoryThatTheServersUserControls_WritesNothing(string command)
    {
        Assert.SkipUnless(Environment.IsPrivilegedProcess, "this needs root");
        var programs = Directory.CreateDirectory(_files["bin"]).FullName;
        var member = new ManagedMember(HaManagers.Repmgr, Open("r.conf", ""), _files["data"], new("nobody"), null);
        Assert.Equal(Account.Current, await member.FindWriterAsync(programs, Cancellation));

        await Account.Current.RunScriptAsync($"{command} \"$1\"", [_files.Path], Cancellation);

        var refusal = await Assert.ThrowsAsync<HookException>(() => member.FindWriterAsync(programs, Cancellation));
        Assert.Contains($"redirect that in {_files.Path}.", refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void Repmgr_IncludedFile_IsRead()
    {
        Open("more.conf", "key = included");

        Assert.Equal("included", $"{Open("r.conf", "key = own\ninclude 'more.conf'").Get("key")}");
    }

    [Theory]
    [InlineData("p.yml", "postgresql: { data_dir: /x }", "without braces")]
    [InlineData("p.yml", "scope: x", "no section")]
    [InlineData("p.yml", "postgresql:\n  a: 1\n  b: c: 2", "p.yml:3: invalid YAML")]
    [InlineData("p.yml", "postgresql:\n  a: 1\n---\nb: 2", "only one document")]
    [InlineData("p.yml", "postgresql:\n  key: !!binary YQ==", "p.yml:2: the tag")]
    [InlineData("p.yml", "postgresql:\n  <<: text", "needs a mapping")]
    [InlineData("p.yml", "postgresql:\n  key: &k old\n  other: *k", "the anchor of *k")]
    [InlineData("p.yml", "postgresql: &p\n  a: 1\nbootstrap: { dcs: { postgresql: *p } }", "also change 'bootstrap'")]
    [InlineData("r.conf", "include 'r.conf'", "includes itself")]
    public void File_ThatCannotBeEdited_IsRefusedWithTheCause(string name, string text, string cause) =>
        Assert.Contains(
            cause,
            Assert.Throws<HookException>(() => Open(name, text).Set("key", "x")).Message,
            StringComparison.Ordinal
        );

    ManagerConfiguration Open(string name, string text)
    {
        File.WriteAllText(_files[name], text);
        return PatroniConfiguration.IsYaml(name)
            ? PatroniConfiguration.Open(_files[name], null)
            : new RepmgrConfiguration(_files[name]);
    }
}
