using k8s;
using k8s.Exceptions;
using k8s.KubeConfigModels;
using Primacy.Files;
using YamlDotNet.Core;
using YamlDotNet.Serialization;
using YamlDotNet.Serialization.NamingConventions;

namespace Primacy.Kubernetes.Api;

/// <summary>
/// Reads kubeconfig files for the official client, whose own reader would link all of its models into the program. See
/// https://kubernetes.io/docs/concepts/configuration/organize-cluster-access-kubeconfig/#merging-kubeconfig-files.
/// </summary>
internal static class Kubeconfig
{
    /// <summary>Returns the files that kubectl uses with this value of KUBECONFIG.</summary>
    public static string[] DefaultFiles(string? variable) =>
        string.IsNullOrEmpty(variable)
            ? [KubernetesClientConfiguration.KubeConfigDefaultLocation]
            : [.. variable.Split(Path.PathSeparator).Where(File.Exists)];

    /// <summary>Merges files, of which the first takes precedence, and selects a context.</summary>
    public static KubernetesClientConfiguration Load(string[] paths, string? context)
    {
        var files = Array.ConvertAll(paths, Read);
        var merged = new K8SConfiguration
        {
            CurrentContext = files.Select(file => file.CurrentContext).FirstOrDefault(name => name is { Length: > 0 }),
            Contexts = [.. files.SelectMany(file => file.Contexts ?? [])],
            Clusters = [.. files.SelectMany(file => file.Clusters ?? [])],
            Users = [.. files.SelectMany(file => file.Users ?? [])],
        };
        return KubernetesClientConfiguration.BuildConfigFromConfigObject(merged, context);
    }

    static K8SConfiguration Read(string path)
    {
        var file = Parse(path);
        foreach (var cluster in file.Clusters ?? [])
            cluster.ClusterEndpoint?.CertificateAuthority = Resolve(cluster.ClusterEndpoint.CertificateAuthority);
        foreach (var user in file.Users ?? [])
        {
            user.UserCredentials?.ClientCertificate = Resolve(user.UserCredentials.ClientCertificate);
            user.UserCredentials?.ClientKey = Resolve(user.UserCredentials.ClientKey);
        }
        return file;

        string? Resolve(string? other) =>
            string.IsNullOrEmpty(other)
                ? null
                : Path.GetFullPath(other, Path.GetDirectoryName(Path.GetFullPath(path))!);
    }

    static K8SConfiguration Parse(string path)
    {
        using var text = InputFile.OpenText(path);
        try
        {
            return new StaticDeserializerBuilder(new k8s.KubeConfigModels.StaticContext())
                    .WithNamingConvention(CamelCaseNamingConvention.Instance)
                    .IgnoreUnmatchedProperties()
                    .Build()
                    .Deserialize<K8SConfiguration?>(new MergingParser(new Parser(text)))
                ?? new();
        }
        catch (YamlException e)
        {
            throw new KubeConfigException($"{path}:{e.Start.Line}:{e.Start.Column}: {e.Message}", e);
        }
    }
}
