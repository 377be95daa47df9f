using Primacy.Tests.Tidy;
using Xunit;
using Xunit.Sdk;
using Xunit.v3;

[assembly: TestCollectionOrderer(typeof(Primacy.Tests.SlowTestsFirst))]

namespace Primacy.Tests;

/// <summary>Starts the classes with servers first, so that none of them is left to run alone at the end.</summary>
public sealed class SlowTestsFirst : ITestCollectionOrderer
{
    public IReadOnlyCollection<TCollection> OrderTestCollections<TCollection>(
        IReadOnlyCollection<TCollection> testCollections
    )
        where TCollection : ITestCollection =>
        [
            .. DefaultTestCollectionOrderer
                .Instance.OrderTestCollections(testCollections)
                .OrderByDescending(one => PlaceOf(one)),
        ];

    /// <summary>The name of a collection of one class is "Test collection for CLASS (id: ID)".</summary>
    static TestPlace? PlaceOf(ITestCollection collection) =>
        collection.TestCollectionDisplayName.Split(' ') is [_, _, _, var name, ..] ? TestPlaces.Of(name) : null;
}
