using System.Diagnostics;
using System.Text.RegularExpressions;
using Primacy.Lab.Kubernetes;
using Xunit;

namespace Primacy.Tests.Kubernetes;

/// <summary>Tests the output and the cleanup of the command <c>primacy lab kubernetes</c>.</summary>
public sealed partial class KubernetesLabProcessTests
{
    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_killed_lab_leaves_no_processes_or_files()
    {
        KubernetesLabFixture.SkipIfMissing();
        using var lab = Start(Environment.GetEnvironmentVariable(ControlPlanePrograms.Variable)!);
        string? kubeconfig = null;
        while (kubeconfig is null && await lab.StandardOutput.ReadLineAsync(Cancellation) is { } line)
            kubeconfig = KubeconfigPattern().Match(line) is { Success: true } match ? match.Groups[1].Value : null;
        Assert.True(File.Exists(kubeconfig), "The lab did not print a kubeconfig.");
        var directory = Path.GetDirectoryName(Path.GetDirectoryName(kubeconfig))!;

        lab.Kill();

        await Eventually.Holds(() => !Directory.Exists(directory), $"{directory} is removed");
        // The cleanup process has the directory in its command line and ends after removing it.
        await Eventually.Holds(() => !IsInUse(directory), $"no process uses {directory}");
    }

    [Theory]
    [InlineData(
        "",
        "KUBEBUILDER_ASSETS is not set: a lab on Kubernetes requires a directory with etcd, kube-apiserver"
    )]
    [InlineData("/proc", "KUBEBUILDER_ASSETS is '/proc', which lacks etcd")]
    public async Task A_lab_without_its_programs_explains_where_to_get_them(string assets, string words)
    {
        using var lab = Start(assets);

        var error = await lab.StandardError.ReadToEndAsync(Cancellation);
        await lab.WaitForExitAsync(Cancellation);

        Assert.Equal(1, lab.ExitCode);
        Assert.Contains(words, error, StringComparison.Ordinal);
        Assert.Contains("https://kubernetes.io/releases/download/", error, StringComparison.Ordinal);
    }

    static Process Start(string assets)
    {
        var start = new ProcessStartInfo(TestedProgram.Path, ["lab", "kubernetes"])
        {
            RedirectStandardOutput = true,
            RedirectStandardError = true,
            Environment = { [ControlPlanePrograms.Variable] = assets },
        };
        return Process.Start(start)!;
    }

    static bool IsInUse(string directory) =>
        Directory
            .EnumerateDirectories("/proc")
            .Any(process => CommandLineOf(process).Contains(directory, StringComparison.Ordinal));

    /// <summary>Returns an empty string if the process has ended.</summary>
    static string CommandLineOf(string process)
    {
        try
        {
            return File.ReadAllText(Path.Combine(process, "cmdline"));
        }
        catch (Exception gone) when (gone is IOException or UnauthorizedAccessException)
        {
            return "";
        }
    }

    [GeneratedRegex("KUBECONFIG=([^;]+);")]
    private static partial Regex KubeconfigPattern();
}
