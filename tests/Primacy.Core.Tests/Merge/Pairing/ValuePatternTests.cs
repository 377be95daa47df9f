using Xunit;

namespace Primacy.Merge.Pairing;

public sealed class ValuePatternTests
{
    const string Uuid = "6f1c1c52-3d5e-4b53-9d0a-0c6f6a1f2b11";

    /// <summary>1893456000 seconds after 1970.</summary>
    static DateTimeOffset Loss => new(2030, 1, 1, 0, 0, 0, TimeSpan.Zero);

    [Theory]
    [InlineData("order 41 of 7", "order _ of _", "Number Number")]
    [InlineData($"/files/{Uuid}", "/files/_", "Token")]
    [InlineData("at 2030-01-01 10:00:13", "at _", "ClockTime")]
    [InlineData("2030-01-01 10:30:00", "_", "ChosenTime")]
    [InlineData("2030-01-01 10:30:00.25", "_", "ClockTime")]
    [InlineData("1893456007", "_", "ClockTime")]
    [InlineData("1893456007123", "_", "ClockTime")]
    [InlineData("1893456300", "_", "ChosenTime")]
    [InlineData("1925078400", "_", "ChosenTime")]
    [InlineData("1925078401", "_", "Number")]
    [InlineData("1861833599", "_", "Number")]
    public void Value_IsSplitIntoWordingAndParts(string value, string wording, string kinds)
    {
        var pattern = ValuePattern.Parse(value, Loss);

        Assert.Equal(wording, pattern.Wording.Replace('\0', '_'));
        Assert.Equal(kinds, string.Join(' ', pattern.Parts.Select(part => part.Kind)));
    }

    [Theory]
    [InlineData("Gate 7", true, false, false)]
    [InlineData("true", false, false, false)]
    [InlineData("41", false, false, false)]
    [InlineData(Uuid, false, true, false)]
    [InlineData($"id {Uuid}", true, false, false)]
    [InlineData("2030-01-01 10:00:13", false, false, true)]
    [InlineData("at 2030-01-01 10:00:13", true, false, false)]
    public void Pattern_IsATokenOrATimeOnlyAsAWhole(string value, bool hasWords, bool isToken, bool isClockTime)
    {
        var pattern = ValuePattern.Parse(value, Loss);

        Assert.Equal((hasWords, isToken, isClockTime), (pattern.HasWords, pattern.IsToken, pattern.IsClockTime));
    }

    [Theory]
    [InlineData("eostyg3c5r", true, true)]
    [InlineData("abcdef1g2", true, true)]
    [InlineData("abcdefg1h", false, false)]
    [InlineData("a1b2 c3d4", false, false)]
    [InlineData("zzzzzzzzzzzz-zzzzzzzzzzzz1b2", false, false)]
    [InlineData($"Invoice 7: {Uuid}", false, true)]
    public void Code_LooksRandomIfItOftenChangesBetweenDigitsAndLetters(string value, bool whole, bool part) =>
        Assert.Equal((whole, part), (ValuePattern.LooksRandom(value), ValuePattern.HasRandomPart(value)));

    [Theory]
    [InlineData("/orders/41.pdf", "41", true)]
    [InlineData($"{Uuid}.pdf", Uuid, true)]
    [InlineData("to: ada@shop.example, bob", "ada@shop.example", true)]
    [InlineData("{\"name\": \"Ada Smith\"}", "Ada Smith", true)]
    [InlineData("say \"yes\" now", "say \"yes\" now", true)]
    [InlineData("due 2030-01-12", "12", false)]
    public void Text_MayHaveAKeyAsANumberANameOrAString(string value, string key, bool isListed) =>
        Assert.Equal(isListed, ValuePattern.ListPossibleKeys(value).Contains(key));

    [Theory]
    [InlineData("1893456060", true, true)]
    [InlineData("1893456061", true, false)]
    [InlineData("1893455940", true, true)]
    [InlineData("1893455939", true, false)]
    [InlineData("1893456001500", true, true)]
    [InlineData("1893456001500000", true, true)]
    [InlineData("1893456001500000000", true, true)]
    [InlineData("1893456001.5", true, true)]
    [InlineData("18934560015", true, false)]
    [InlineData("2030-01-01 00:00:30+00", false, true)]
    [InlineData("2030-01-01 01:00:30+00", false, false)]
    [InlineData("infinity", false, false)]
    [InlineData(null, true, false)]
    public void Time_FollowsItsCommitWithinAMinute(string? value, bool isNumber, bool follows)
    {
        var column = new ComparedColumn
        {
            Name = "at",
            FullName = "visit.at",
            IsNumber = isNumber,
            IsTimestamp = !isNumber,
        };

        Assert.Equal(follows, ClockTime.FollowsCommit(Loss, column, value));
    }
}
