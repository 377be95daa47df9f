using System.Globalization;
using CsCheck;

namespace Primacy;

/// <summary>
/// Checks properties with the same values in every run, so that the result depends on the code alone. CsCheck's own
/// seed only fixes the first value. PRIMACY_PROPERTY_SEED selects other values, and CsCheck_Time checks more of them.
/// </summary>
static class SeededProperties
{
    public static readonly uint Seed = uint.Parse(
        Environment.GetEnvironmentVariable("PRIMACY_PROPERTY_SEED") ?? "1",
        CultureInfo.InvariantCulture
    );

    /// <summary>The most values of one property. A quick run sets PRIMACY_PROPERTY_COUNT.</summary>
    static readonly long CountMax = Environment.GetEnvironmentVariable("PRIMACY_PROPERTY_COUNT") is { } count
        ? long.Parse(count, CultureInfo.InvariantCulture)
        : long.MaxValue;

    public static void ForAll<T>(this Gen<T> values, Action<T> assert, long iter = -1, int threads = -1) =>
        new SeededGen<T>(values).Sample(assert, iter: Math.Min(iter, CountMax), threads: threads);

    public static void ForAll<T1, T2>(
        this Gen<(T1, T2)> values,
        Action<T1, T2> assert,
        long iter = -1,
        int threads = -1
    ) => values.ForAll(value => assert(value.Item1, value.Item2), iter, threads);

    public static void ForAll<T1, T2, T3>(this Gen<(T1, T2, T3)> values, Action<T1, T2, T3> assert, long iter = -1) =>
        values.ForAll(value => assert(value.Item1, value.Item2, value.Item3), iter);

    public static void ForAll<T1, T2, T3, T4>(
        this Gen<(T1, T2, T3, T4)> values,
        Action<T1, T2, T3, T4> assert,
        long iter = -1
    ) => values.ForAll(value => assert(value.Item1, value.Item2, value.Item3, value.Item4), iter);

    /// <summary>Derives each value from its number, whichever thread asks for it.</summary>
    sealed class SeededGen<T>(Gen<T> values) : Gen<T>
    {
        long _count;

        public override T Generate(PCG pcg, Size? min, out Size size)
        {
            var number = (ulong)Interlocked.Increment(ref _count);
            return values.Generate(new PCG(Seed, number * 0x9E3779B97F4A7C15), min, out size);
        }
    }
}
