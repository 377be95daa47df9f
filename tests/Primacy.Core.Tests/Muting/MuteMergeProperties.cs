using CsCheck;
using Xunit;
using static Primacy.Muting.MuteFixtures;

namespace Primacy.Muting;

/// <summary>Replicas exchange mutes in any order.</summary>
public sealed class MuteMergeProperties
{
    const int Iterations = 20_000;

    static readonly Gen<Silence> Silences = Gen.Select(
        Gen.Int[1, 3],
        Gen.Int[1, 4],
        (id, hours) => Silence(new Matcher("cluster", "orders")) with { Id = $"s{id}", EndsAt = Noon.AddHours(hours) }
    );

    static readonly Gen<Acknowledgement> Acknowledgements = Gen.Select(
        Gen.Int[1, 3],
        Gen.Int[0, 2],
        Gen.Int[1, 3],
        (key, at, hours) =>
            Acknowledged(Broken) with
            {
                Incident = Firing(Broken) with { Key = $"orders/replication-broken/{key}" },
                At = Noon.AddMinutes(at),
                Until = Noon.AddHours(hours),
            }
    );

    static readonly Gen<MaintenanceWindow> Windows = Gen.Select(
        Gen.Int[1, 3],
        Gen.Int[1, 4],
        (id, hours) => Window() with { Id = $"w{id}", Until = Noon.AddHours(hours) }
    );

    static readonly Gen<Mutes> All = Gen.Select(
        Silences.Array[0, 3],
        Acknowledgements.Array[0, 3],
        Windows.Array[0, 3],
        (silences, known, windows) =>
            new Mutes
            {
                Silences = [.. silences.DistinctBy(one => one.Id)],
                Acknowledgements = [.. known.DistinctBy(one => one.Incident.Key)],
                Windows = [.. windows.DistinctBy(one => one.Id)],
            }
    );

    [Fact]
    public void Mutes_are_equal_after_merging_in_any_order() =>
        Gen.Select(All, All, All)
            .ForAll(
                (a, b, c) =>
                {
                    Assert.Equal(Format(Merge(a, b)), Format(Merge(b, a)));
                    Assert.Equal(Format(Merge(Merge(a, b), c)), Format(Merge(a, Merge(b, c))));
                    Assert.Equal(Merge(a, b), Merge(Merge(a, b), b));
                },
                iter: Iterations
            );

    [Fact]
    public void Merged_mutes_contain_no_news_for_either_side() =>
        Gen.Select(All, All)
            .ForAll(
                (a, b) =>
                {
                    var both = Merge(a, b);
                    Assert.Equal(Mutes.None, a.NewerThan(both));
                    Assert.Equal(Mutes.None, b.NewerThan(both));
                },
                iter: Iterations
            );

    static Mutes Merge(Mutes mine, Mutes others) => mine.MergedWith(others.NewerThan(mine));

    /// <summary>Ignores the order in which mutes were merged.</summary>
    static string Format(Mutes mutes) =>
        string.Join(
            '\n',
            mutes
                .Silences.Select(one => $"{one}")
                .Concat(mutes.Acknowledgements.Select(one => $"{one}"))
                .Concat(mutes.Windows.Select(one => $"{one}"))
                .Order()
        );
}
