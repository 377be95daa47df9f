using System.Text.RegularExpressions;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp.Syntax;
using Xunit;

namespace Primacy.Tests.Tidy;

/// <summary>Conventions of the code that no analyzer checks.</summary>
public sealed partial class ConventionTests
{
    [Fact]
    public void Code_HasNoSuppressionsOrPostponedWork() =>
        Repository.AssertNone(
            from file in Repository.Sources
            where !file.Path.EndsWith("/Tidy/ConventionTests.cs", StringComparison.Ordinal)
            from line in file.Lines.Index()
            where Evasion().IsMatch(line.Item)
            select $"{file}:{line.Index + 1}: {line.Item.Trim()}"
        );

    /// <summary>BenchmarkDotNet inherits from benchmarks, so that bench/ is left out.</summary>
    [Fact]
    public void Classes_AreSealedUnlessInherited()
    {
        var files = Repository.In("src").Concat(Repository.In("tests")).ToList();
        var inherited = files.SelectMany(file => file.All<BaseTypeSyntax>()).Select(one => $"{one.Type}").ToHashSet();

        Repository.AssertNone(
            from file in files
            from type in file.All<TypeDeclarationSyntax>()
            where type is ClassDeclarationSyntax or RecordDeclarationSyntax { ClassOrStructKeyword.Text: not "struct" }
            where !type.Modifiers.Any(word => word.Text is "sealed" or "static" or "abstract" or "partial")
            where !inherited.Contains(type.Identifier.Text)
            select $"{file.At(type)}: {type.Identifier.Text}"
        );
    }

    [GeneratedRegex(@"^\s*#(region|pragma)|\bTODO\b|\bFIXME\b|\bSuppressMessage\b")]
    private static partial Regex Evasion();
}
