using Primacy.Lab.Servers;
using Xunit;

namespace Primacy.Tests.Lab;

public sealed class PortPickerTests
{
    /// <summary>Nothing listens on the ports, as on those of stopped servers.</summary>
    [Fact]
    public void Next_PickersThatShareOnlyTheNetwork_NeverReturnTheSamePort()
    {
        using PortPicker one = new(limit: 32_768),
            other = new(limit: 32_768);

        int[] ports = [.. Enumerable.Range(0, 1_500).SelectMany(_ => (int[])[one.Next([]), other.Next([])])];

        Assert.Equal(ports.Length, ports.Distinct().Count());
    }

    [Fact]
    public void Next_PortsOfAKeptLab_AreSkipped()
    {
        using var picker = new PortPicker();
        var even = Enumerable.Range(0, 32_768).Select(half => 2 * half).ToHashSet();

        Assert.All(Enumerable.Range(0, 50), _ => Assert.DoesNotContain(picker.Next(even), even));
    }
}
