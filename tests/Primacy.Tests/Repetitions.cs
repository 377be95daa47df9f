namespace Primacy.Tests;

/// <summary>
/// CI runs each scenario once. The weekly run and a release repeat it on further versions, managers and seeds, and in
/// its slow variants.
/// </summary>
static class Repetitions
{
    /// <summary>True for <c>./test --versions</c>.</summary>
    public static bool AreWanted { get; } = Environment.GetEnvironmentVariable("PRIMACY_TEST_VERSIONS") == "all";
}
