using Primacy.Bench;
using Primacy.Simulate;

try
{
    return SimulateBench.Run(BenchSettings.Read(args, SimulateOptions.Read));
}
catch (BenchUsageException invalid)
{
    await Console.Error.WriteLineAsync(invalid.Message);
    return 2;
}
