using CsCheck;
using Primacy.Merge.Pairing;
using Primacy.Merge.Proposals;
using Xunit;

namespace Primacy.Properties;

/// <summary>Lost sign-ups, of which some are done again. See <see cref="ShopRows"/> for the notation.</summary>
public sealed class RepetitionProperties
{
    const int Iterations = 2000;

    static Gen<SignUp[]> Losses =>
        Gen.Select(Gen.Enum<Difference>(), Gen.Int[20, 3000], Gen.Bool, Gen.Bool)
            .Array[1, 8]
            .Select(all =>
                all.Select((one, index) => new SignUp(index, one.Item1, one.Item2, one.Item3, one.Item4)).ToArray()
            );

    [Fact]
    public void Only_an_exact_repetition_without_an_amount_is_skipped() =>
        Losses.ForAll(loss => Assert.Equal(loss.Where(one => one.IsProven), Skipped(loss)), Iterations);

    [Fact]
    public void A_repetition_with_equal_content_is_always_paired() =>
        Losses.ForAll(
            loss =>
                Assert.Subset(
                    Search(loss).Pairs.Select(pair => loss[pair.Work[0].Id]).ToHashSet(),
                    loss.Where(one => one.Difference is Difference.None).ToHashSet()
                ),
            Iterations
        );

    [Fact]
    public void Removing_an_unrelated_transaction_skips_nothing_more() =>
        Gen.Select(Losses, Gen.Int[0, 7])
            .ForAll(
                (loss, removed) =>
                    Assert.Subset(
                        Skipped(loss).ToHashSet(),
                        Skipped([.. loss.Where(one => one.Number != removed)]).ToHashSet()
                    ),
                Iterations
            );

    [Fact]
    public void Misleading_names_skip_nothing_more() =>
        Gen.Select(Losses, Gen.Enum<ColumnRole>().Array[5])
            .ForAll(
                (loss, roles) =>
                    Assert.All(
                        Skipped(loss, name => roles[name.Sum(letter => letter) % roles.Length]),
                        one => Assert.True(one.IsProven)
                    ),
                Iterations
            );

    static RowEvidence Search(SignUp[] loss, Func<string, ColumnRole>? roleOf = null) =>
        new ShopRows(roleOf).Search(
            string.Join(" | ", loss.Select(one => one.Lost)),
            string.Join(" | ", loss.Select(one => one.Again).OfType<string>())
        );

    static IEnumerable<SignUp> Skipped(SignUp[] loss, Func<string, ColumnRole>? roleOf = null) =>
        Search(loss, roleOf).Unique.Order().Select(id => loss[id]);

    enum Difference
    {
        None,
        NotRepeated,
        Name,
        Credit,
        Period,
        Provider,
    }

    sealed record SignUp(int Number, Difference Difference, int Delay, bool HasCredit, bool HasCharge)
    {
        public bool IsProven => Difference is Difference.None && !HasCredit;

        public string Lost => Write(1 + Number, 0, ShopRows.Hash, Difference.None);

        public string? Again =>
            Difference is Difference.NotRepeated ? null : Write(500 + Number, Delay, ShopRows.OtherHash, Difference);

        string Write(int key, int at, string hash, Difference difference)
        {
            var letter = (char)('a' + Number);
            var name = difference is Difference.Name ? "Other" : $"Name {letter}";
            var credit = (HasCredit ? 2500 : 0) + (difference is Difference.Credit ? 1 : 0);
            var until = at + (difference is Difference.Period ? 14 : 365) * 86_400;
            var provider = new Guid(
                Number,
                difference is Difference.Provider ? (short)2 : (short)1,
                7,
                [1, 2, 3, 4, 5, 6, 7, 8]
            );
            return $"member,{key},{letter}@shop,{name},{hash},{credit},@{at},@{until}"
                + (HasCharge || Difference is Difference.Provider ? $"; charge,{key},{key},0,{provider}" : "");
        }
    }
}
