using System.Diagnostics;

namespace Primacy;

/// <summary>Checks of invariants, which a release build makes, too.</summary>
internal static class Assertions
{
    /// <exception cref="UnreachableException">The condition is false, which is a defect.</exception>
    public static void Require(bool condition, string message)
    {
        if (!condition)
            throw new UnreachableException(message);
    }
}
