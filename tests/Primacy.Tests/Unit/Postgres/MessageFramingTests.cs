using Primacy.Postgres;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Postgres;

public sealed class MessageFramingTests
{
    [Theory]
    [InlineData(new byte[] { })]
    [InlineData(new byte[] { (byte)'Z', 0, 0, 0 })]
    [InlineData(new byte[] { (byte)'Z', 0, 0, 0, 5 })]
    public void TryReadHeader_IncompleteMessage_ReturnsFalse(byte[] part)
    {
        Assert.False(MessageFraming.TryReadHeader(part, out _, out _));

        Assert.True(
            MessageFraming.TryReadHeader([(byte)'Z', 0, 0, 0, 5, (byte)'I', (byte)'S'], out var type, out var length)
        );
        Assert.Equal(('Z', 1), (type, length));
    }

    [Fact]
    public void TryReadHeader_OnlyHeaderReceived_ReturnsLength()
    {
        Assert.False(MessageFraming.TryReadHeader([(byte)'D', 0x40, 0, 0, 4], out _, out var length));
        Assert.Equal(0x40000000, length);
    }

    [Theory]
    [InlineData(0, 3)]
    [InlineData(0xFF, 0xFF)]
    public void TryReadHeader_InvalidLength_Throws(byte high, byte low) =>
        AssertProtocolFailure(() => MessageFraming.TryReadHeader([(byte)'D', high, 0, 0, low], out _, out _));

    [Fact]
    public void FindValues_ReturnsOffsetsAndNull()
    {
        var values = new (int, int)[3];
        MessageFraming.FindValues([0, 3, 0, 0, 0, 1, 7, 0xFF, 0xFF, 0xFF, 0xFF, 0, 0, 0, 2, 8, 9], values);
        Assert.Equal([(6, 1), (11, MessageFraming.NullLength), (15, 2)], values);
    }

    [Theory]
    [InlineData(new byte[] { 0 })]
    [InlineData(new byte[] { 0, 2, 0, 0, 0, 0, 0, 0, 0, 0 })]
    [InlineData(new byte[] { 0, 1, 0, 0, 0 })]
    [InlineData(new byte[] { 0, 1, 0, 0, 0, 2, 7 })]
    [InlineData(new byte[] { 0, 1, 0xFF, 0xFF, 0xFF, 0xFE, 7 })]
    public void FindValues_LengthsExceedRow_Throws(byte[] row) =>
        AssertProtocolFailure(() => MessageFraming.FindValues(row, new (int, int)[1]));

    static void AssertProtocolFailure(Action read) =>
        Assert.Equal(ProbeFailure.Protocol, Assert.Throws<ConnectionFailureException>(read).Failure);
}
