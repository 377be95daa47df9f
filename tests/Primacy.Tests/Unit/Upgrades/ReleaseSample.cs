using System.Diagnostics;
using System.Text.Json;
using Primacy.Tests.Tidy;
using Xunit;

namespace Primacy.Tests.Upgrades;

/// <summary>The files that a release left with its users; tests/released/README.md lists them.</summary>
sealed class ReleaseSample(string release)
{
    public static readonly string Folder = Path.Combine(Repository.Root, "tests", "released");

    /// <summary>The commits of the releases, oldest first.</summary>
    public static readonly string[] Releases =
    [
        "a1a35b1",
        "c4522c8",
        "57a2366",
        "2860df0",
        "9a9e75f",
        "d6a9583",
        "ca17c49",
        "c93709e",
        "c61baa3",
    ];

    /// <summary>The help, routes, metrics and examples of the last release, which its users' programs follow.</summary>
    public static ReleaseSample Baseline { get; } = new("baseline");

    public static TheoryData<string> All => [.. Releases];

    /// <summary>The second samples of releases, which have an open loss.</summary>
    public static TheoryData<string> Losses => [.. Named("loss")];

    public static TheoryData<string> SplitsOnServers => ForServers(Releases);

    public static TheoryData<string> LossesOnServers => ForServers(Named("loss"));

    /// <summary>The third samples, which have a primary with the journal of a merge.</summary>
    public static TheoryData<string> MergesOnServers => ForServers(Named("merge"));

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

    /// <summary>Returns the samples in the subfolders of a name, oldest first.</summary>
    public static string[] Named(string name) =>
        [.. Releases.Select(one => $"{one}/{name}").Where(path => Directory.Exists(Path.Combine(Folder, path)))];

    /// <summary>Tests on servers are slow, so the samples between the oldest and the newest are repetitions.</summary>
    static TheoryData<string> ForServers(string[] samples) =>
        [.. samples.Where(one => Repetitions.AreWanted || one == samples[0] || one == samples[^1])];

    string PathOf(string name) =>
        name switch
        {
            "report" => $"/api/v1/incidents/{Uri.EscapeDataString(Incident)}/report",
            "clusters-base-divergence" => $"/api/v1/clusters/base/divergence?at={Uri.EscapeDataString(Incident)}",
            _ => $"/api/v1/{name.Replace('-', '/')}",
        };
}
