using CliWrap;
using CliWrap.Buffered;
using Primacy.Tests.Tidy;
using Xunit;

namespace Primacy.Tests.Deployment;

/// <summary>The files of the Ansible role. <c>bench/rollout</c> runs it on real hosts.</summary>
public sealed class AnsibleRoleTests
{
    const string Lint = "/usr/bin/ansible-lint";

    [Fact]
    public async Task Role_PassesAnsibleLint()
    {
        Assert.SkipUnless(File.Exists(Lint), "ansible-lint is not installed");

        // Debian's ansible-lint must find Debian's Ansible, which requires UTF-8.
        var result = await new Command(Lint)
            .WithArguments(["--offline", "--nocolor", "--strict", "--profile", "production"])
            .WithEnvironmentVariables(variables => variables.Set("PATH", "/usr/bin:/bin").Set("LC_ALL", "C.UTF-8"))
            .WithWorkingDirectory(Path.Combine(Repository.Root, "deploy", "ansible"))
            .WithValidation(CommandResultValidation.None)
            .ExecuteBufferedAsync(TestContext.Current.CancellationToken);

        Assert.True(result.IsSuccess, result.StandardOutput + result.StandardError);
    }
}
