using Microsoft.CodeAnalysis.CSharp.Syntax;
using Xunit;

namespace Primacy.Tests.Tidy;

/// <summary>
/// Limits beyond which a file or a method certainly has more than one job. Below them, people decide.
/// </summary>
public sealed class SizeTests
{
    const int FileLinesMax = 600;
    const int MethodLinesMax = 100;
    const int ComplexityMax = 20;
    const int LineCharactersMax = 120;

    [Fact]
    public void File_HasAtMost600Lines() =>
        Repository.AssertNone(
            Repository
                .Sources.Where(file => file.Lines.Length > FileLinesMax)
                .Select(file => $"{file}: {file.Lines.Length} lines")
        );

    [Fact]
    public void Method_HasAtMost100Lines() =>
        Repository.AssertNone(
            from file in Repository.Sources
            from method in file.Methods
            let lines = SourceFile.CodeLines(method)
            where lines > MethodLinesMax
            select $"{file.At(method)}: a method has {lines} lines"
        );

    [Fact]
    public void Method_HasComplexityOfAtMost20() =>
        Repository.AssertNone(
            from file in Repository.Sources
            from method in file.Methods
            let complexity = Complexity.Of(method)
            where complexity > ComplexityMax
            select $"{file.At(method)}: a method has a complexity of {complexity}"
        );

    /// <summary>The formatter wraps code, but not comments.</summary>
    [Fact]
    public void Line_HasAtMost120Characters() =>
        Repository.AssertNone(
            from file in Repository.Sources
            from line in file.Lines.Index()
            where line.Item.Length > LineCharactersMax && !line.Item.Contains("https://", StringComparison.Ordinal)
            where !file.TextLines.Contains(line.Index)
            select $"{file}:{line.Index + 1}: {line.Item.Length} characters"
        );

    /// <summary>A type is found by its file's name; small types stand beside the one that owns them.</summary>
    [Fact]
    public void File_DeclaresTypeOfItsName() =>
        Repository.AssertNone(
            from file in Repository.Sources
            let types = file.All<MemberDeclarationSyntax>()
                .Where(node => node.Parent is BaseNamespaceDeclarationSyntax)
                .Select(node =>
                    node switch
                    {
                        BaseTypeDeclarationSyntax type => type.Identifier.Text,
                        DelegateDeclarationSyntax type => type.Identifier.Text,
                        _ => "",
                    }
                )
                .ToArray()
            where types.Length > 0 && !types.Contains(Path.GetFileName(file.Path).Split('.')[0])
            select $"{file}: declares {string.Join(", ", types)}"
        );
}
