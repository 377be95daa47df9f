using System.Reflection;
using Xunit;
using Xunit.Sdk;
using Xunit.v3;

[assembly: TestCollectionOrderer(typeof(Primacy.Tests.SlowTestsFirst))]

namespace Primacy.Tests;

/// <summary>Starts the classes with a category first, so that no long one runs on its own at the end.</summary>
public sealed class SlowTestsFirst : ITestCollectionOrderer
{
    static readonly HashSet<string?> Slow =
    [
        .. typeof(SlowTestsFirst)
            .Assembly.GetTypes()
            .Where(type => type.GetCustomAttributes<TraitAttribute>().Any(trait => trait.Name == "Category"))
            .Select(type => type.FullName),
    ];

    /// <summary>The name of a class's own collection contains the name of the class.</summary>
    public IReadOnlyCollection<T> OrderTestCollections<T>(IReadOnlyCollection<T> testCollections)
        where T : ITestCollection =>
        [
            .. testCollections
                .OrderByDescending(collection => collection.TestCollectionDisplayName.Split(' ').Any(Slow.Contains))
                .ThenBy(collection => collection.UniqueID, StringComparer.Ordinal),
        ];
}
