namespace Primacy.Tests;

/// <summary>
/// CI runs each behaviour once. The weekly run and a release repeat it on further versions, managers and seeds.
/// </summary>
static class Repetitions
{
    /// <summary>True for <c>./test --versions</c>.</summary>
    public static bool AreWanted { get; } = Environment.GetEnvironmentVariable("PRIMACY_TEST_VERSIONS") == "all";
}
