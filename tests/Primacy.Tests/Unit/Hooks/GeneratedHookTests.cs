using CliWrap;
using CliWrap.Buffered;
using Primacy.Tests.Tidy;
using Xunit;

namespace Primacy.Tests.Hooks;

/// <summary>Runs eng/generate/hooks on a copy of deploy/rescue.</summary>
public sealed class GeneratedHookTests : IDisposable
{
    readonly string[] _committed = Directory.GetFiles($"{Repository.Root}/deploy/rescue");
    readonly TemporaryDirectory _copy = new();

    public GeneratedHookTests()
    {
        foreach (var file in _committed)
            File.Copy(file, _copy[Path.GetFileName(file)]);
    }

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public void Dispose() => _copy.Dispose();

    [Fact]
    public async Task CommittedFiles_AreCurrent()
    {
        await GenerateAsync();

        Repository.AssertNone(ListChanged().Select(name => $"{name} is out of date. Run: eng/generate/hooks"));
    }

    [Fact]
    public async Task NewSharedFunction_ReachesBothHooksAndTheManifests()
    {
        await File.AppendAllTextAsync(_copy["shared.sh"], "added() { true; }\n", Cancellation);

        await GenerateAsync();

        Assert.Equal(
            "cloudnative-pg.yaml keep-wal pg_rewind postgresql-ha.values.yaml shared.sh",
            string.Join(' ', ListChanged().Order(StringComparer.Ordinal))
        );
    }

    async Task GenerateAsync() =>
        await new Command($"{Repository.Root}/eng/generate/hooks")
            .WithArguments([_copy.Path])
            .ExecuteBufferedAsync(Cancellation);

    IEnumerable<string> ListChanged() =>
        from file in _committed
        let name = Path.GetFileName(file)
        where File.ReadAllText(file) != File.ReadAllText(_copy[name])
        select name;
}
