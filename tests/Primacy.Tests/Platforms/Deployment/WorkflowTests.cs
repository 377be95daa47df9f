using CliWrap;
using CliWrap.Buffered;
using Primacy.Tests.Tidy;
using Xunit;

namespace Primacy.Tests.Deployment;

/// <summary>The workflows for GitHub, which no other test runs.</summary>
public sealed class WorkflowTests
{
    [Fact]
    public async Task Workflows_AreAcceptedByActionlint()
    {
        var result = await new Command(Path.Combine(Repository.Root, "eng", "check", "actionlint"))
            .WithValidation(CommandResultValidation.None)
            .ExecuteBufferedAsync(TestContext.Current.CancellationToken);

        Assert.SkipWhen(result.ExitCode == 4, $"actionlint cannot be installed: {result.StandardError}");
        Assert.True(result.IsSuccess, result.StandardOutput + result.StandardError);
    }
}
