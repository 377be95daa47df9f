using System.Text.RegularExpressions;
using Microsoft.CodeAnalysis.CSharp.Syntax;
using Xunit;

namespace Primacy.Tests.Tidy;

/// <summary>Keeps the core pure, the lab separate and the registration of services in one folder.</summary>
public sealed partial class DependencyTests
{
    static readonly string[] CoreNamespaces =
    [
        "System",
        "System.Buffers",
        "System.Buffers.Binary",
        "System.Buffers.Binary.BinaryPrimitives",
        "System.Collections",
        "System.Collections.Immutable",
        "System.Diagnostics",
        "System.FormattableString",
        "System.Globalization",
        "System.Numerics",
        "System.Runtime.CompilerServices",
        // Only these types, because their namespace also calls native code.
        "System.Runtime.InteropServices.CollectionsMarshal",
        "System.Runtime.InteropServices.MemoryMarshal",
        "System.Runtime.Intrinsics",
        "System.Runtime.Intrinsics.X86",
        "System.Text",
        "System.Text.Json",
        "System.Text.RegularExpressions",
        "System.Text.Unicode",
    ];

    [Fact]
    public void Core_UsesOnlyPureNamespacesOfTheFramework() =>
        Repository.AssertNone(
            from file in Repository.In("src/Primacy.Core")
            from used in file.Root.Usings.Select(directive => directive.Name?.ToString() ?? "")
            where !used.StartsWith("Primacy.", StringComparison.Ordinal) && !CoreNamespaces.Contains(used)
            select $"{file} uses {used}"
        );

    [Fact]
    public void Program_ReferencesNeitherTheLabNorNpgsql()
    {
        var referenced = typeof(Primacy.Cli.CommandLine).Assembly.GetReferencedAssemblies().Select(one => one.Name);
        var restored = File.ReadAllText(Path.Combine(Repository.Root, "src/Primacy/packages.lock.json"));

        Assert.Contains("Primacy.Core", referenced);
        foreach (var name in (string[])["Primacy.Lab", "primacy-lab", "Npgsql"])
        {
            Assert.DoesNotContain(name, referenced);
            Assert.DoesNotContain(name, restored, StringComparison.OrdinalIgnoreCase);
        }
    }

    /// <summary>A single typed request would link all models of the client into the program.</summary>
    [Fact]
    public void Program_UsesNoModelsOfTheKubernetesClient() =>
        Repository.AssertNone(
            from file in Repository.In("src/Primacy")
            where file.Lines.Any(line => KubernetesModels().IsMatch(line))
            select $"{file} uses the models of the Kubernetes client"
        );

    [Fact]
    public void Hosting_AloneRegistersServices() =>
        Repository.AssertNone(
            from file in Repository.In("src/Primacy")
            where !file.Path.StartsWith("src/Primacy/Hosting/", StringComparison.Ordinal)
            from line in file.Lines.Index()
            where Registration().IsMatch(line.Item)
            select $"{file}:{line.Index + 1}: {line.Item.Trim()}"
        );

    [GeneratedRegex(@"k8s\.Models|new k8s\.Kubernetes\(|BuildConfigFromConfigFile")]
    private static partial Regex KubernetesModels();

    [GeneratedRegex(@"\bservices\.Add|\.AddHostedService|\.AddSingleton")]
    private static partial Regex Registration();
}
