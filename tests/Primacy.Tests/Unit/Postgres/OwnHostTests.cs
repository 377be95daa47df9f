using Primacy.Postgres;
using Xunit;

namespace Primacy.Tests.Postgres;

/// <summary>The check behind the warning of <c>primacy init</c> that the service shares a host with a member.</summary>
public sealed class OwnHostTests
{
    [Theory]
    [InlineData("localhost", true)]
    [InlineData("127.0.1.1", true)]
    [InlineData("203.0.113.77", false)]
    public async Task IsOfThisHost_ComparesTheAddresses(string host, bool expected) =>
        Assert.Equal(expected, await HostAddresses.IsOfThisHostAsync(host, TestContext.Current.CancellationToken));
}
