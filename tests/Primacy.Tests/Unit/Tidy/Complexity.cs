using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp;
using Microsoft.CodeAnalysis.CSharp.Syntax;

namespace Primacy.Tests.Tidy;

/// <summary>
/// Computes McCabe's cyclomatic complexity, except that a switch counts as one decision however many arms it has.
/// Conditions inside its arms count.
/// </summary>
static class Complexity
{
    public static int Of(SyntaxNode method) =>
        1
        + method.DescendantNodes(node => node == method || node is not LocalFunctionStatementSyntax).Count(IsDecision);

    static bool IsDecision(SyntaxNode node) =>
        node.Kind()
            is SyntaxKind.IfStatement
                or SyntaxKind.ForStatement
                or SyntaxKind.ForEachStatement
                or SyntaxKind.ForEachVariableStatement
                or SyntaxKind.WhileStatement
                or SyntaxKind.DoStatement
                or SyntaxKind.CatchClause
                or SyntaxKind.ConditionalExpression
                or SyntaxKind.CoalesceExpression
                or SyntaxKind.LogicalAndExpression
                or SyntaxKind.LogicalOrExpression
                or SyntaxKind.SwitchStatement
                or SyntaxKind.SwitchExpression
                or SyntaxKind.WhenClause;
}
