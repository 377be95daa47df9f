using Primacy.Evidence;
using Primacy.Postgres;
using Xunit;

namespace Primacy.Tests;

public sealed class HiddenCharactersTests
{
    [Theory]
    [InlineData(0x0A)]
    [InlineData(0x1B)]
    [InlineData(0x200B)]
    [InlineData(0x2028)]
    [InlineData(0x202E)]
    [InlineData(0xE0041)]
    public void HiddenCharacter_InSqlCommentOrAnswerOfManager_BecomesSpace(int codePoint)
    {
        var text = $"café{char.ConvertFromUtf32(codePoint)}orders";

        Assert.Equal("-- café orders", SqlText.Comment(text));
        Assert.Equal("café orders", UntrustedText.Sanitize(text));
    }
}
