using Xunit;

namespace Primacy.Tests;

/// <summary>
/// Tests that measure the memory of this process, or whose result depends on a real deadline of the product. They run
/// after all others, one at a time.
/// </summary>
[CollectionDefinition(nameof(Alone), DisableParallelization = true)]
public sealed class Alone;
