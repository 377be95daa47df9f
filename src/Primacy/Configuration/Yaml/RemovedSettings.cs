namespace Primacy.Configuration.Yaml;

/// <summary>Keys and values that the last release accepted, and what replaces them.</summary>
internal static class RemovedSettings
{
    /// <summary>Returns the error for a value, or without one for the key itself; null if it was not removed.</summary>
    public static string? FindError(string key, string? value = null)
    {
        var remedy = (key, value) switch
        {
            ("repair" or "mode", "fence" or "rejoin") =>
                "use 'protect', which fences and rejoins automatically, or 'propose', which waits for your approval",
            ("fenceOverLimit", null) =>
                "delete it, because the mode 'protect' fences whatever the number of transactions",
            ("may", "act") => "use 'may: approve'",
            _ => null,
        };
        return remedy is null ? null : $"'{(value is null ? key : $"{key}: {value}")}' was removed: {remedy}";
    }
}
