using Microsoft.CodeAnalysis.CSharp.Syntax;
using Xunit;

namespace Primacy.Tests.Tidy;

/// <summary>Primacy.Core is the vocabulary of the product, so its types are documented.</summary>
public sealed class CoreTests
{
    [Fact]
    public void CoreTypes_HaveSummary() =>
        Repository.AssertNone(
            from file in Repository.In("src/Primacy.Core")
            from type in file.All<BaseTypeDeclarationSyntax>()
            where type.Modifiers.Any(word => word.Text == "internal")
            where !type.GetLeadingTrivia().ToFullString().Contains("<summary>", StringComparison.Ordinal)
            where !IsFurtherPart(file, type)
            select $"{file.At(type)}: {type.Identifier.Text}"
        );

    /// <summary>A partial type is documented in its main file.</summary>
    static bool IsFurtherPart(SourceFile file, BaseTypeDeclarationSyntax type) =>
        type.Modifiers.Any(word => word.Text == "partial") && Path.GetFileName(file.Path).Split('.').Length > 2;
}
