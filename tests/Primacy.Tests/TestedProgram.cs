namespace Primacy.Tests;

/// <summary>The program <c>primacy</c>, for tests that start it as a process.</summary>
static class TestedProgram
{
    /// <summary>The build beside the tests, which has the lab, too.</summary>
    public static string WithLab { get; } = System.IO.Path.Combine(AppContext.BaseDirectory, "primacy");

    /// <summary>The native program that PRIMACY_TEST_PROGRAM names, or else the build beside the tests.</summary>
    public static string Path { get; } = Environment.GetEnvironmentVariable("PRIMACY_TEST_PROGRAM") ?? WithLab;
}
