using Primacy.Peers.Stacks;

namespace Primacy.Bench.Partitions;

/// <summary>One case of the benchmark, which has a cluster of its own.</summary>
internal abstract class Trial(string name, StackOptions options)
{
    public string Name => name;

    public StackOptions Options => options;

    public virtual bool HasGuards => true;

    /// <summary>The gates that have failed, and the error that has ended the trial early.</summary>
    public List<string> Faults { get; } = [];

    protected string Verdict => Faults is [] ? "passed" : "FAILED";

    public abstract Task RunAsync(GuardedCluster cluster);

    /// <summary>Records a failed gate, and prints it at once.</summary>
    public void Fail(GuardedCluster cluster, string fault)
    {
        Faults.Add(fault);
        cluster.Note($"FAULT: {fault}");
        Console.Error.WriteLine($"{Name}: {fault}");
    }

    protected static double Draw(Random random, double least, double most) =>
        least + (random.NextDouble() * (most - least));

    protected static string Seconds(double? value) => value is null ? "-" : $"{value:0.0}";

    protected static string Table(string[] header, IEnumerable<string[]> rows) =>
        string.Concat(
            rows.Prepend([.. header.Select(_ => "---")])
                .Prepend(header)
                .Select(row => $"| {string.Join(" | ", row)} |\n")
        );
}
