using Primacy.Lab;
using Xunit;

namespace Primacy.Tests;

/// <summary>Waits for a condition with a deadline, never for a fixed time.</summary>
static class Eventually
{
    static readonly TimeSpan Deadline = TimeSpan.FromSeconds(60);

    public static Task Holds(Func<bool> condition, string what) => Holds(() => Task.FromResult(condition()), what);

    public static async Task Holds(Func<Task<bool>> condition, string what) =>
        Assert.True(await IsMetAsync(condition), $"Timed out after {Deadline.TotalSeconds} s: {what}");

    /// <summary>Returns false if the deadline has passed.</summary>
    public static Task<bool> IsMetAsync(Func<Task<bool>> condition) =>
        Polling.UntilAsync(
            async () => await condition(),
            Deadline,
            TimeProvider.System,
            TestContext.Current.CancellationToken
        );
}
