namespace Primacy.Tests;

/// <summary>The program <c>primacy</c>, for tests that start it as a process.</summary>
static class TestedProgram
{
    /// <summary>The native program that PRIMACY_TEST_PROGRAM names, or else the build beside the tests.</summary>
    public static string Path { get; } =
        Environment.GetEnvironmentVariable("PRIMACY_TEST_PROGRAM")
        ?? System.IO.Path.Combine(AppContext.BaseDirectory, "primacy");
}
