using System.Diagnostics;
using System.Text.Json;
using Primacy.Tests.Tidy;
using Xunit;

namespace Primacy.Tests.Upgrades;

/// <summary>The files that a release left with its users; tests/released/README.md lists them.</summary>
sealed class ReleaseSample(string release)
{
    static readonly string Folder = Path.Combine(Repository.Root, "tests", "released");

    public static TheoryData<string> All =>
        [.. Directory.GetDirectories(Folder).Select(path => Path.GetFileName(path))];

    /// <summary>The second samples of releases, which have an open loss.</summary>
    public static TheoryData<string> Losses => Named("loss");

    /// <summary>The third samples, which have a primary with the journal of a merge.</summary>
    public static TheoryData<string> Merges => Named("merge");

    public string this[string file] => Path.Combine(Folder, release, file);

    /// <summary>The key of the incident that was open when the sample was made.</summary>
    public string Incident => File.ReadAllText(this["incident"]).Trim();

    /// <summary>
    /// The responses of the API that come from the journal, by path. That of a cluster comes from its servers.
    /// </summary>
    public IEnumerable<(string Path, JsonElement Body)> Responses =>
        Directory
            .GetFiles(this[""], "api-*.json")
            .Where(file => file != this["api-clusters-base.json"])
            .Select(file => (PathOf(Path.GetFileNameWithoutExtension(file)["api-".Length..]), Read(file)));

    public static JsonElement Read(string file) => JsonElement.Parse(File.ReadAllText(file));

    /// <summary>Unpacks the state directory.</summary>
    public void ExtractState(TemporaryDirectory directory) => Extract("state.tar.xz", directory);

    /// <summary>Unpacks the content of the only directory in an archive.</summary>
    public void Extract(string archive, TemporaryDirectory directory)
    {
        string[] arguments = ["-xJf", this[archive], "-C", directory.Path, "--strip-components=1", "--no-same-owner"];
        using var tar = Process.Start("tar", arguments);
        tar.WaitForExit();
        Assert.Equal(0, tar.ExitCode);
    }

    static TheoryData<string> Named(string name) =>
        [
            .. Directory
                .GetDirectories(Folder, name, SearchOption.AllDirectories)
                .Select(path => Path.GetRelativePath(Folder, path)),
        ];

    string PathOf(string name) =>
        name switch
        {
            "report" => $"/api/v1/incidents/{Uri.EscapeDataString(Incident)}/report",
            "clusters-base-divergence" => $"/api/v1/clusters/base/divergence?at={Uri.EscapeDataString(Incident)}",
            _ => $"/api/v1/{name.Replace('-', '/')}",
        };
}
