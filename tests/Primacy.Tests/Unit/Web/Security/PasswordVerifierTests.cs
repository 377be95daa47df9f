using Primacy.Web.Security;
using Xunit;

namespace Primacy.Tests.Web.Security;

[Trait("Category", "Slow")]
public sealed class PasswordVerifierTests : IDisposable
{
    /// <summary>"geheim", by the crypt of the GNU C library.</summary>
    const string Hash = "$2y$10$abcdefghijklmnopqrstuu3qWavo/JrKRRVDF/68ERj4rQOXSVCG2";

    readonly PasswordVerifier _passwords = new();

    [Theory]
    [InlineData("$2y$")]
    [InlineData("$2a$")]
    [InlineData("$2b$")]
    public async Task Verify_AllBcryptVersions_AcceptsOnlyCorrectPassword(string version)
    {
        WebUser[] users = [new("alice", version + Hash[4..])];

        Assert.Equal(PasswordCheck.Accepted, await AskAsync(users, "alice", "geheim"));
        Assert.Equal(PasswordCheck.Rejected, await AskAsync(users, "alice", "geheim "));
        Assert.Equal(PasswordCheck.Rejected, await AskAsync(users, "alice", ""));
    }

    [Fact]
    public async Task Verify_Repeated_ReturnsSameResult()
    {
        WebUser[] users = [new("alice", Hash), new("bob", Cheap("other"))];

        for (var i = 0; i < 2; i++)
        {
            Assert.Equal(PasswordCheck.Accepted, await AskAsync(users, "alice", "geheim"));
            Assert.Equal(PasswordCheck.Accepted, await AskAsync(users, "bob", "other"));
            Assert.Equal(PasswordCheck.Rejected, await AskAsync(users, "bob", "geheim"));
            Assert.Equal(PasswordCheck.Rejected, await AskAsync(users, "unknown", "geheim"));
        }
    }

    [Fact]
    public async Task Verify_UserRemovedAndRestored_TakesEffectAtOnce()
    {
        WebUser[] with = [new("alice", Cheap("geheim"))];
        WebUser[] without = [with[0] with { Name = "carol" }];

        Assert.Equal(PasswordCheck.Accepted, await AskAsync(with, "alice", "geheim"));
        Assert.Equal(PasswordCheck.Rejected, await AskAsync(without, "alice", "geheim"));
        Assert.Equal(PasswordCheck.Accepted, await AskAsync(with, "alice", "geheim"));
    }

    [Fact]
    public async Task Verify_PasswordChanged_TakesEffectAtOnce()
    {
        Assert.Equal(PasswordCheck.Accepted, await AskAsync([new("alice", Cheap("old"))], "alice", "old"));
        WebUser[] changed = [new("alice", Cheap("new"))];

        Assert.Equal(PasswordCheck.Rejected, await AskAsync(changed, "alice", "old"));
        Assert.Equal(PasswordCheck.Accepted, await AskAsync(changed, "alice", "new"));
    }

    [Fact]
    public async Task Verify_ManyWrongPasswords_KeepKnownUserCached()
    {
        WebUser[] users = [new("alice", Cheap("geheim"))];
        Assert.Equal(PasswordCheck.Accepted, await AskAsync(users, "alice", "geheim"));

        for (var i = 0; i < 300; i++)
            Assert.Equal(PasswordCheck.Rejected, await AskAsync(users, "alice", $"guess {i}"));

        Assert.Equal(PasswordCheck.Accepted, await AskAsync(users, "alice", "geheim"));
        Assert.Equal(PasswordCheck.Rejected, await AskAsync(users, "alice", "guess 0"));
    }

    [Fact]
    public async Task Verify_PasswordThatBcryptRejects_IsWrong()
    {
        WebUser[] users = [new("alice", Cheap("geheim"))];

        Assert.Equal(PasswordCheck.Rejected, await AskAsync(users, "alice", new string('x', 100_000)));
        Assert.Equal(PasswordCheck.Rejected, await AskAsync(users, "alice", "geheim\0more"));
    }

    public void Dispose() => _passwords.Dispose();

    static string Cheap(string password) => BCrypt.Net.BCrypt.HashPassword(password, workFactor: 4);

    async Task<PasswordCheck> AskAsync(WebUser[] users, string name, string password) =>
        await _passwords.VerifyAsync(users, name, password, TestContext.Current.CancellationToken);
}
