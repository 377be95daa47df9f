using System.CommandLine;
using Primacy.Cli;
using Primacy.Lab.Kubernetes;

namespace Primacy.Lab.Cli;

internal static partial class LabCommand
{
    static readonly HelpSection KubernetesNeeds = new(
        "Requirements",
        """
        KUBEBUILDER_ASSETS must name a directory with etcd, kube-apiserver and kube-controller-manager, and a
        PostgreSQL with repmgr must be installed (Debian: postgresql-15-repmgr). The only node is simulated: its
        pods are local processes.
        """
    );

    static CliCommand CreateKubernetes()
    {
        var isBroken = new Option<bool>("--break")
        {
            Description = "Delete the pod of the primary, which then returns as a second primary.",
        };
        return new CliCommand(
            "kubernetes",
            "Run a Kubernetes cluster with Bitnami's postgresql-ha chart, until Ctrl-C.",
            examples: null,
            KubernetesNeeds
        )
        {
            Options = { isBroken },
            Action = GuardedAction(call => RunKubernetesAsync(call, call.GetValue(isBroken))),
        };
    }

    static async Task RunKubernetesAsync(CommandCall call, bool isBroken)
    {
        var progress = new ConsoleProgress(call.Error);
        await using var lab = await KubernetesLab.StartAsync(new KubernetesLabOptions(), progress, call.Cancellation);
        var (file, tokenFile) = lab.WriteConfiguration();
        if (isBroken)
        {
            progress.Report("Deleting the pod of the primary");
            var former = await lab.BreakAsync(call.Cancellation);
            progress.Report($"{former} has returned as a second primary");
        }
        foreach (var line in Instructions(lab, file, tokenFile))
            call.Output.WriteLine(line);
        // Ctrl-C is the regular way to stop a running lab, not an error.
        await Task.Delay(Timeout.InfiniteTimeSpan, TimeProvider.System, call.Cancellation)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    static IEnumerable<string> Instructions(KubernetesLab lab, string file, string tokenFile) =>
        [
            $"The cluster {lab.Release.Namespace}/{lab.Release.Release} is running, in the pods {string.Join(", ", lab.Release.Pods)}.",
            $"Inspect:  export KUBECONFIG={lab.Kubeconfig}; kubectl -n {lab.Release.Namespace} get pods",
            $"Monitor:  primacy watch --config {file}",
            $"Break:    kubectl -n {lab.Release.Namespace} annotate pod PRIMARY {KubernetesLab.StartIsolatedAnnotation}",
            $"          kubectl -n {lab.Release.Namespace} delete pod PRIMARY",
            $"Repair:   primacy plan {lab.Release.Namespace}.{lab.Release.Release} --token-file {tokenFile}",
            "Stop:     Ctrl-C",
        ];
}
