using Primacy.Tests.Tidy;
using Xunit;
using Xunit.Sdk;
using Xunit.v3;

[assembly: TestCollectionOrderer(typeof(Primacy.Tests.SlowTestsFirst))]

namespace Primacy.Tests;

/// <summary>Starts the classes with servers first, so that none of them is left to run alone at the end.</summary>
public sealed class SlowTestsFirst : ITestCollectionOrderer
{
    /// <summary>The tests of a class run one at a time, and this one has over a hundred merges.</summary>
    const string LongestClass = "Primacy.Tests.Merge.DecodedMergeTests";

    public IReadOnlyCollection<TCollection> OrderTestCollections<TCollection>(
        IReadOnlyCollection<TCollection> testCollections
    )
        where TCollection : ITestCollection =>
        [
            .. DefaultTestCollectionOrderer
                .Instance.OrderTestCollections(testCollections)
                .OrderByDescending(one => ClassOf(one) is LongestClass)
                .ThenByDescending(one => PlaceOf(one)),
        ];

    static TestPlace? PlaceOf(ITestCollection collection) =>
        ClassOf(collection) is { } name ? TestPlaces.Of(name) : null;

    /// <summary>The name of a collection of one class is "Test collection for CLASS (id: ID)".</summary>
    static string? ClassOf(ITestCollection collection) =>
        collection.TestCollectionDisplayName.Split(' ') is [_, _, _, var name, ..] ? name : null;
}
