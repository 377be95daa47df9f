using Primacy.Analysis.Choice;
using Primacy.Topology;

namespace Primacy.Analysis;

/// <summary>Detects one condition in a view. It is pure.</summary>
/// <param name="history">Needed only to know the primary to keep.</param>
internal delegate Detection Detector(ClusterView view, AnalysisPolicy policy, SplitHistory history);

/// <summary>Names the problem in a few words, so that a phone's lock screen shows all of them.</summary>
/// <param name="name">Returns the name of an instance in the form that the receiver can show.</param>
internal delegate string VerdictTitle(Verdict verdict, Func<InstanceId, string> name);

/// <summary>Everything that depends on the code of a verdict. Each detector has one, in its own file.</summary>
/// <param name="Slug">The name in documentation, metrics and JSON: "multiple-primaries".</param>
/// <param name="Detect">Null if no view shows it.</param>
internal sealed record VerdictDescriptor(string Slug, Severity Severity, Detector? Detect)
{
    public required VerdictTitle Title { get; init; }

    /// <summary>Returns what the on-call engineer should do, as a sentence.</summary>
    public required Func<Verdict, string> NextStep { get; init; }

    /// <summary>True if the answers of primaries prove it. They are read a second time before it fires.</summary>
    public bool IsConflict { get; init; }

    /// <summary>Describes a verdict that never becomes an incident.</summary>
    public static VerdictDescriptor OfState(string slug, Severity severity, Detector? detect) =>
        new(slug, severity, detect) { Title = VerdictTitles.Fixed(slug), NextStep = _ => "See the cluster's page." };
}

/// <summary>The usual forms of titles.</summary>
internal static class VerdictTitles
{
    public static VerdictTitle Fixed(string title) => (_, _) => title;

    /// <summary>Names or counts the subjects: "db2 has diverged", "2 servers have diverged".</summary>
    public static VerdictTitle OfSubjects(string one, string several) =>
        (verdict, name) =>
            verdict.Subjects switch
            {
                [] => $"a server {one}",
                [var subject] => $"{name(subject)} {one}",
                var all => $"{all.Count} servers {several}",
            };
}
