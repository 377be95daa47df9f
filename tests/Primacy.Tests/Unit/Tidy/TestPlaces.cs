using Microsoft.CodeAnalysis.CSharp.Syntax;

namespace Primacy.Tests.Tidy;

/// <summary>The top-level folders of this project. Each may use what the earlier ones may.</summary>
enum TestPlace
{
    /// <summary>No server but Primacy's own.</summary>
    Unit,

    /// <summary>PostgreSQL.</summary>
    Servers,

    /// <summary>HA managers, a browser, Kubernetes, and other programs that have to be installed.</summary>
    Platforms,
}

/// <summary>Finds the folder of a test or fixture. Its namespace names only its area.</summary>
static class TestPlaces
{
    static readonly ILookup<string, SourceFile> FilesByType = (
        from file in Files
        from space in file.Root.Members.OfType<BaseNamespaceDeclarationSyntax>()
        from type in space.Members.OfType<BaseTypeDeclarationSyntax>()
        select (Name: $"{space.Name}.{type.Identifier.Text}", File: file)
    ).ToLookup(one => one.Name, one => one.File);

    public static IEnumerable<SourceFile> Files => Repository.In("tests/Primacy.Tests");

    /// <summary>Returns null for a file outside of the three folders.</summary>
    public static TestPlace? Of(SourceFile file) =>
        Enum.TryParse<TestPlace>(file.Path.Split('/')[2], out var place) ? place : null;

    public static TestPlace? Of(string typeName) => FilesByType[typeName.Split('`')[0]].Min(Of);
}
