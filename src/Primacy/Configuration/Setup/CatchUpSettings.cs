namespace Primacy.Configuration.Setup;

/// <summary>Adds the settings for catching up to the text of a configuration, which keeps its layout.</summary>
internal static class CatchUpSettings
{
    const string Key = "catchUp";

    /// <summary>Adds the listener; null if the layout does not allow that.</summary>
    public static string? AddListener(string text, string address) =>
        ConfigurationText.Set(text, null, Key, "listen", $"\"{address}\"");

    /// <summary>Sets <c>repair.catchUp</c>; null if that would change more, as it does for a shared anchor.</summary>
    public static string? Allow(string text, string cluster) =>
        ConfigurationText.Set(text, cluster, "repair", Key, "true");
}
