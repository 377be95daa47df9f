using Primacy.Bench;

namespace Primacy.Simulate;

/// <summary>Options of the simulations.</summary>
/// <param name="Seed">The first seed.</param>
/// <param name="Count">Number of simulations of each kind.</param>
/// <param name="Jobs">Number of parallel simulations.</param>
/// <param name="Keep">Directory for the scenarios of failed simulations.</param>
/// <param name="Kinds">Kinds of simulations.</param>
/// <param name="ContinuesAfterFailure">True to continue after a failure.</param>
internal sealed record SimulateOptions(
    int Seed,
    int Count,
    int Jobs,
    string Keep,
    string[] Kinds,
    bool ContinuesAfterFailure
)
{
    const string AllKinds = "wild,storm,split,quiet,protect,partition,traffic,router,second,address,isolation,advice";

    public static SimulateOptions Read(BenchSettings settings) =>
        new(
            settings.Number("--seed", 1),
            settings.Number("--count", 10_000),
            settings.Number("--jobs", Environment.ProcessorCount, least: 1),
            settings.Text("--keep", "."),
            settings.Choices("--kind", AllKinds, AllKinds.Split(',')),
            settings.IsYes("--go-on")
        );
}
