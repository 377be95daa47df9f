using System.Text;
using Primacy.Export.Writing;
using Primacy.Files;

namespace Primacy.Merge.Decisions;

/// <summary>The kept decisions in a state directory, as one file of decisions for each cluster.</summary>
internal sealed class DecisionStore(string stateDirectory)
{
    readonly string _directory = Path.Combine(stateDirectory, "decisions");
    readonly Lock _gate = new();

    public DecisionText Read(string cluster) => new(File.Exists(PathOf(cluster)) ? TextFile.Read(PathOf(cluster)) : "");

    public void Write(string cluster, DecisionText decisions)
    {
        lock (_gate)
        {
            PrivateDirectory.Create(_directory);
            DurableFile.Write(PathOf(cluster), Encoding.UTF8.GetBytes(decisions.Text));
        }
    }

    string PathOf(string cluster) => Path.Combine(_directory, $"{ExportDirectory.Escape(cluster)}.txt");
}
