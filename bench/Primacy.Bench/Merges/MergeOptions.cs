namespace Primacy.Bench.Merges;

/// <summary>Options of <c>bench/merge</c>.</summary>
internal sealed class MergeOptions(BenchSettings settings)
{
    public string[] Applications { get; } =
        settings.Choices("--application", string.Join(',', Application.Names), Application.Names);

    public MergeArm[] Arms { get; } = settings.Choices("--arm", "failover,plain,prepared", Enum.GetValues<MergeArm>());

    public int[] Seeds { get; } = settings.Numbers("--seeds", "1-3");

    /// <summary>The lost actions that users do again after a failover.</summary>
    public int Repeated { get; } = settings.Number("--repeated", 10);

    /// <summary>The actions after a failover that draw their keys before the service has left its gap.</summary>
    public int BeforeGap { get; } = settings.Number("--before-gap", 3);

    /// <summary>The most questions that the operator takes after a failover.</summary>
    public int Questions { get; } = settings.Number("--questions", 100);

    /// <summary>True starts from the applications that the last run has set up.</summary>
    public bool ReusesSetup { get; } = settings.IsYes("--reuse");

    public bool MergesAgain { get; } = settings.IsYes("--again");

    public int Jobs { get; } = settings.Number("--jobs", 1, least: 1);

    public string Output { get; } = Path.GetFullPath(settings.Text("--output", "artifacts/merge"));
}
