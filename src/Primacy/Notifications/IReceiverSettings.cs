using System.Text.Json.Nodes;
using Primacy.Notifications.Http;

namespace Primacy.Notifications;

/// <summary>
/// Reads the settings of a receiver from the configuration. Reading a key declares it: any other key in the file is
/// reported as unknown. Invalid values are reported with their line and read as null.
/// </summary>
internal interface IReceiverSettings
{
    string? Text(string key);

    string? OneOf(string key, params IReadOnlyList<string> known);

    TimeSpan? Duration(string key, TimeSpan least, TimeSpan most);

    /// <summary>Reads a list of strings, or a single one.</summary>
    IReadOnlyList<string> Texts(string key);

    Uri? Url(string key);

    /// <summary>Reads a list of http or https URLs, or a single one.</summary>
    IReadOnlyList<Uri> Urls(string key);

    /// <summary>Reads a file path, relative to the directory of the configuration file.</summary>
    string? Path(string key);

    /// <summary>Reads a secret from the key itself, or from the file named by the key with the suffix "File".</summary>
    ReceiverSecret? Secret(string key);

    /// <summary>Reads a nested mapping; null if it is absent or invalid.</summary>
    IReceiverSettings? Section(string key);

    /// <summary>The keys in order, for a mapping with arbitrary keys.</summary>
    IReadOnlyList<string> Keys { get; }

    /// <summary>Reads a value of any shape as JSON: mappings, lists, texts, numbers and booleans.</summary>
    JsonNode? Json(string key);

    /// <summary>Returns true if the key is present, even with an invalid value.</summary>
    bool Has(string key);

    /// <summary>Reports an error at the key, or at the receiver if the key is absent.</summary>
    void AddError(string key, string message);

    void Warn(string message);
}

internal static class ReceiverSettingsExtensions
{
    extension(IReceiverSettings settings)
    {
        /// <summary>Reads a required secret; reports an error if it is absent.</summary>
        public ReceiverSecret? RequiredSecret(string key)
        {
            var secret = settings.Secret(key);
            if (secret is null && !settings.Has(key) && !settings.Has($"{key}File"))
                settings.AddError(key, $"'{key}' is required, or '{key}File' with the path of a file that contains it");
            return secret;
        }

        /// <summary>Reads a required string; reports an error if it is absent.</summary>
        public string? RequiredText(string key)
        {
            var text = settings.Text(key);
            if (text is null && !settings.Has(key))
                settings.AddError(key, $"'{key}' is required");
            return text;
        }

        /// <summary>Reads a required URL, which may contain a secret.</summary>
        public ReceiverSecret? RequiredUrl(string key)
        {
            if (settings.RequiredSecret(key) is not { } secret)
                return null;
            if (secret.InlineValue is not { } url || HttpUrl.Parse(url) is { })
                return secret;
            settings.AddError(key, $"'{key}' must be a URL that starts with http:// or https://");
            return null;
        }
    }
}
