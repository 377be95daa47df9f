using Primacy.Lab;
using Primacy.Lab.Binaries;
using Primacy.Lab.Servers;
using Xunit;

[assembly: AssemblyFixture(typeof(Primacy.Tests.PostgresVersions))]

namespace Primacy.Tests;

/// <summary>
/// The PostgreSQL versions for tests with real servers. They are installed before the first test, so that tests
/// without a version all get the same one: the newest that has every program.
/// </summary>
public sealed class PostgresVersions : IAsyncLifetime
{
    /// <summary>True if the chosen tests name no version, so that no other one has to be downloaded.</summary>
    static bool IsDefaultEnough => Environment.GetEnvironmentVariable("PRIMACY_TEST_VERSIONS") == "default";

    /// <summary>For tests of formats, catalogs and privileges, which differ between versions.</summary>
    public static TheoryData<int?> Tested { get; } = UpTo(PostgresSource.MajorMax);

    /// <summary>For scenarios whose parts have such tests: only the newest, unless all are wanted.</summary>
    public static TheoryData<int?> Newest { get; } = Repetitions.AreWanted ? Tested : [PostgresSource.MajorMax];

    /// <summary>The only build of the newest version has no pg_rewind.</summary>
    public static TheoryData<int?> WithRewind { get; } =
        Repetitions.AreWanted ? UpTo(PostgresSource.DownloadedMajor) : [PostgresSource.DownloadedMajor];

    public async ValueTask InitializeAsync()
    {
        var named = IsDefaultEnough ? [] : Majors(PostgresSource.MajorMax);
        foreach (var major in named.Append(PostgresSource.DownloadedMajor).Distinct())
        {
            try
            {
                await PostgresSource.GetAsync(
                    major,
                    ServerAccount.Choose(),
                    null,
                    CancellationToken.None,
                    mayUseApt: false
                );
            }
            catch (LabException)
            {
                // The tests that need this version report the reason; the others can run.
            }
        }
    }

    public ValueTask DisposeAsync() => ValueTask.CompletedTask;

    static TheoryData<int?> UpTo(int newest) => [.. Majors(newest).Select(major => (int?)major)];

    static IEnumerable<int> Majors(int newest) =>
        Repetitions.AreWanted
            ? Enumerable.Range(PostgresSource.MajorMin, newest - PostgresSource.MajorMin + 1)
            : [PostgresSource.MajorMin, newest];
}
