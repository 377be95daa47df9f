using System.Text.RegularExpressions;
using Xunit;

namespace Primacy.Tests.Tidy;

/// <summary>The folder of a test says what it needs.</summary>
public sealed partial class PlaceTests
{
    [Fact]
    public void Files_OutsideOfTheThreeFolders_AreSharedHelpersWithoutTests() =>
        Repository.AssertNone(
            from file in TestPlaces.Files
            where TestPlaces.Of(file) is null && (file.Path.Split('/').Length > 3 || Test().IsMatch(file.Text))
            select $"{file} belongs in Unit, Servers or Platforms"
        );

    [Fact]
    public void Types_UseOnlyWhatTheirFolderAllows()
    {
        var uses = (
            from use in TypeReferences.All(typeof(PlaceTests).Assembly)
            // ChildProcess only selects the part of a test that its caller has named.
            where use.From.Namespace is not null && use.From != typeof(ChildProcess)
            select (use.From, use.To, Place: PlaceOf(use.From), Need: NeedOf(use.To))
        ).ToList();

        Assert.Contains(uses, use => use is { To.Name: "LabCluster", Need: TestPlace.Servers });
        Assert.Contains(uses, use => use is { To.Name: "PatroniCluster", Need: TestPlace.Platforms });
        Repository.AssertNone(
            from use in uses
            where use.Need > use.Place
            select $"{use.From.Name} uses {use.To.Name}, so it belongs in {use.Need}"
        );
    }

    [Fact]
    public void InstalledPrograms_AreNamedOnlyInPlatforms() =>
        Repository.AssertNone(
            from file in TestPlaces.Files
            where TestPlaces.Of(file) is not TestPlace.Platforms
            from program in InstalledProgram().Matches(file.Text)
            select $"{file} names {program}, so it belongs in Platforms"
        );

    static TestPlace PlaceOf(Type type) => TestPlaces.Of($"{type.FullName}") ?? TestPlace.Unit;

    static TestPlace NeedOf(Type type) =>
        StartsPlatform().IsMatch($"{type.FullName}") ? TestPlace.Platforms
        : StartsPostgres().IsMatch($"{type.FullName}") ? TestPlace.Servers
        : PlaceOf(type);

    [GeneratedRegex(@"^\s*\[(Fact|Theory)\b", RegexOptions.Multiline)]
    private static partial Regex Test();

    [GeneratedRegex(@"^Primacy\.(Lab|Peers)\b.*\.(LabCluster|ManualCluster|PostgresServer|CondaPackage)$")]
    private static partial Regex StartsPostgres();

    [GeneratedRegex(
        @"^Microsoft\.Playwright\.|^Primacy\.(Lab|Peers)\b.*\."
            + @"((Patroni|Repmgr|PgAutoFailover)Cluster|PatroniSites|ManagedClusters|(Pgpool|Etcd)Server"
            + @"|Stack(Run|Hosts)|Kubernetes(Node|Lab)|LabControlPlane)$"
    )]
    private static partial Regex StartsPlatform();

    /// <summary>The exceptions are part of Primacy, of PostgreSQL, or of every Debian.</summary>
    [GeneratedRegex("""(?<=")/usr/s?bin/(?!primacy|psql|env|script|dpkg)[\w-]+""")]
    private static partial Regex InstalledProgram();
}
