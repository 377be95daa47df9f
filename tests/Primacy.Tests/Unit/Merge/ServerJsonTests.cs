using Primacy.Merge;
using Xunit;

namespace Primacy.Tests.Merge;

public sealed class ServerJsonTests
{
    [Theory]
    [InlineData("""{"preis\u20AC":"\u00e9\uD83D\uDE00"}""", """{"preis€":"é😀"}""")]
    [InlineData("""["\\u20AC","\\\u20AC"]""", """["\\u20AC","\\€"]""")]
    [InlineData("""["\u0022\u001B\u007F\n"]""", """["\u0022\u001B\u007F\n"]""")]
    [InlineData("""["\u0080"]""", "[\"\u0080\"]")]
    public void Of_Escapes_ReplacesOnlyThoseBeyondAscii(string json, string expected) =>
        Assert.Equal(expected, ServerJson.Of(json));
}
