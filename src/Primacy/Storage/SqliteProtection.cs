using Primacy.Repair.Readiness;

namespace Primacy.Storage;

/// <summary>Stores the requirements of protection that each cluster has met, so that a restart hides no loss.</summary>
internal sealed class SqliteProtection(JournalFile file) : IProtectionStore
{
    public EquatableArray<string> Load(string cluster) =>
        [.. file.Query($"SELECT met FROM protection WHERE cluster = {cluster} ORDER BY met", row => row.GetString(0))];

    public void Change(string cluster, EquatableArray<string> met, EquatableArray<string> forgotten) =>
        file.Write(connection =>
        {
            foreach (var requirement in met)
                connection.Execute($"INSERT OR IGNORE INTO protection VALUES ({cluster}, {requirement})");
            foreach (var requirement in forgotten)
                connection.Execute($"DELETE FROM protection WHERE cluster = {cluster} AND met = {requirement}");
        });
}
