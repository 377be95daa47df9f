using CsCheck;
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
    public void Older_rows_with_equal_content_remove_no_pair() =>
        Gen.Select(Losses, Gen.Int[1, 6])
            .ForAll(
                (loss, copies) => Assert.Equal(ListPaired(Search(loss)), ListPaired(Search(loss, copies))),
                Iterations
            );

    /// <param name="copies">How often each lost transaction has also run before the fork.</param>
    static RowEvidence Search(SignUp[] loss, int copies = 0) =>
        new ShopRows().Search(
            string.Join(" | ", loss.Select(one => one.Lost)),
            string.Join(
                " | ",
                loss.Select(one => one.Again)
                    .OfType<string>()
                    .Concat(loss.SelectMany(one => Enumerable.Repeat($"old {one.Lost.Split(';')[0]}", copies)))
            )
        );

    static IEnumerable<long> ListPaired(RowEvidence evidence) => evidence.Pairs.Select(pair => pair.Work[0].Id);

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
