using System.Diagnostics;
using Primacy.Tests.Documentation;
using Primacy.Tests.Notifications;
using Primacy.Tests.Tidy;
using Xunit;

namespace Primacy.Tests.Cli;

/// <summary>Command lines and files as users of other tools write them.</summary>
public sealed class HabitTests
{
    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData("check -h db1", 3, "primacy check 'host=")]
    [InlineData("check -h db1 -p 5432 -U primacy", 3, "primacy check 'host=")]
    [InlineData("check -h -p 5432", 3, "primacy check 'host=")]
    [InlineData("check --timeout 1s -h db1", 3, "primacy check 'host=")]
    [InlineData("check -H db1", 3, "primacy check 'host=")]
    [InlineData("check -hdb1", 3, "unknown option '-hdb1'")]
    [InlineData("watch -h db1", 1, "primacy watch 'host=")]
    [InlineData("init -U postgres", 1, "primacy init 'host=")]
    [InlineData("check primacy.yaml", 3, "use --config primacy.yaml")]
    [InlineData("check host=db1 user=primacy", 3, "in quotes")]
    [InlineData("init host=db1 user=postgres", 1, "in quotes")]
    public async Task CommandLine_OfAnotherTool_FailsWithTheRightForm(string arguments, int exit, string form)
    {
        var run = await CliRun.Of(arguments);

        Assert.Equal((exit, ""), (run.Exit, run.Out));
        Assert.Contains(form, run.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task ShortHelp_WithoutAValue_IsTheHelp() =>
        Assert.Equal(await CliRun.Of("check --help"), await CliRun.Of("check -h"));

    [Theory]
    [InlineData("", "host: a, password: '${PGPASS}'", 0, "variables are not expanded")]
    [InlineData("", "host: a, passwordFile: spaced", 0, "count as part of the password")]
    [InlineData("", "host: a", 0, "there is no receiver")]
    [InlineData("notify: [{webhook: 'https://hooks.slack.com/x'}]", "host: a", 0, "slack: URL")]
    [InlineData("notify: [{slack: 'https://hooks.slack.com/x'}]", "host: a", 1, "use 'receivers: ")]
    [InlineData("", "host: a, dbname: shop", 1, "Did you mean 'database'?")]
    [InlineData("", "host: a, username: me", 1, "Did you mean 'user'?")]
    [InlineData("", "host: [a, b]", 1, "'instances: [db1, db2]'")]
    [InlineData("", "host: a, repair: rejoin", 1, "'repair: rejoin' was removed: use 'protect'")]
    [InlineData("defaults: {repair: {mode: fence}}", "host: a", 1, "'mode: fence' was removed: use 'protect'")]
    [InlineData("", "host: a, repair: {fenceOverLimit: true}", 1, "'fenceOverLimit' was removed: delete it")]
    public async Task ConfigCheck_CommonMistake_IsNamed(string top, string keys, int exit, string message)
    {
        using var files = new TemporaryDirectory();
        await File.WriteAllTextAsync(files["spaced"], "secret \n", Cancellation);
        await File.WriteAllTextAsync(files["primacy.yaml"], $"{top}\nclusters: [{{name: a, {keys}}}]", Cancellation);

        var run = await CliRun.Of(["config", "check", "--config", files["primacy.yaml"]]);

        Assert.Equal(exit, run.Exit);
        Assert.Contains(message, run.Error, StringComparison.Ordinal);
        Assert.True(exit == 0 || run.Error.TrimEnd().Split('\n') is [_], run.Error);
    }

    [Fact]
    public async Task ExampleFile_OfThePackages_IsValid()
    {
        using var files = new TemporaryDirectory();
        var example = Path.Combine(Repository.Root, "deploy/systemd/primacy.example.yaml");
        await ExampleFiles.WriteAsync(await File.ReadAllTextAsync(example, Cancellation), files);

        var run = await CliRun.Of(["config", "check", files["primacy.yaml"]]);

        Assert.Equal((0, ""), (run.Exit, run.Error));
    }

    [Fact]
    public async Task PrimacyUrl_IsTheDefaultOfTheOption()
    {
        await using var other = await RecordingReceiver.Start();
        var address = other.Url.GetLeftPart(UriPartial.Authority);

        Assert.Contains($"{address}/ returned status 404", await StatusAsync(address), StringComparison.Ordinal);
        Assert.Contains("PRIMACY_URL must start with", await StatusAsync("db1"), StringComparison.Ordinal);
        Assert.Contains("returned status 404", await StatusAsync("db1", "--url", address), StringComparison.Ordinal);

        static async Task<string> StatusAsync(string variable, params string[] arguments)
        {
            var program = TestedProgram.Path;
            using var process = Process.Start(
                new ProcessStartInfo(program, ["status", .. arguments])
                {
                    RedirectStandardError = true,
                    Environment = { ["PRIMACY_URL"] = variable },
                }
            )!;
            return await process.StandardError.ReadToEndAsync(Cancellation);
        }
    }
}
