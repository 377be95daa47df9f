using System.Reflection;
using Xunit;
using Xunit.Sdk;
using Xunit.v3;

[assembly: TestCollectionOrderer(typeof(Primacy.Tests.SlowTestsFirst))]

namespace Primacy.Tests;

/// <summary>Starts the slow classes first, so that none of them is left to run alone at the end.</summary>
public sealed class SlowTestsFirst : ITestCollectionOrderer
{
    public IReadOnlyCollection<TCollection> OrderTestCollections<TCollection>(
        IReadOnlyCollection<TCollection> testCollections
    )
        where TCollection : ITestCollection =>
        [
            .. DefaultTestCollectionOrderer
                .Instance.OrderTestCollections(testCollections)
                .OrderByDescending(one => IsSlow(one)),
        ];

    /// <summary>The name of a collection of one class is "Test collection for CLASS (id: ID)".</summary>
    static bool IsSlow(ITestCollection collection) =>
        collection.TestCollectionDisplayName.Split(' ') is [_, _, _, var name, ..]
        && typeof(SlowTestsFirst).Assembly.GetType(name) is { } type
        && type.GetCustomAttributes<TraitAttribute>().Any(trait => trait.Value is "Slow" or "Mechanisms");
}
