using Primacy.Monitoring;
using Primacy.Repair;

namespace Primacy.Configuration.Yaml;

/// <summary>
/// The value of <c>repair</c> in a cluster or the defaults: the mode, or a mapping with mode, role and options.
/// </summary>
/// <param name="Mode">The mode; null when it is not set.</param>
/// <param name="Login">The role that stops servers by SQL; null when it is not set.</param>
internal sealed record RepairSettings(RepairMode? Mode, RepairLogin? Login)
{
    public static RepairSettings None { get; } = new(null, null);

    public RepairOptions Options { get; init; } = RepairOptions.Default;

    /// <summary>Reads the settings of a cluster, of discovered clusters or of the defaults.</summary>
    public static RepairSettings Read(
        MappingReader reader,
        string directory,
        Problems problems,
        RepairSettings defaults
    )
    {
        if (reader.Take("repair") is not YamlNode.Mapping mapping)
            return defaults with { Mode = ReadMode("repair", reader.TakeText("repair"), problems) ?? defaults.Mode };
        var keys = MappingReader.Open(mapping, "'repair'", problems)!;
        var mode = ReadMode("mode", keys.TakeText("mode"), problems);
        var (user, file) = (keys.TakeText("user"), keys.TakeText("passwordFile"));
        var options = new RepairOptionsReader(keys, directory, problems).Read(defaults.Options);
        keys.ReportUnknownKeys();
        if (file is { } && !keys.Has("user"))
            problems.Add(file.At, "'passwordFile' requires 'user', the role that stops servers");
        return new RepairSettings(
            mode ?? defaults.Mode,
            user is null
                ? defaults.Login
                : new RepairLogin(user.Value, file is null ? null : Path.GetFullPath(file.Value, directory))
        )
        {
            Options = options,
        };
    }

    /// <summary>Reads the global switch, which overrides the modes of all clusters.</summary>
    public static bool IsOff(MappingReader reader, Problems problems)
    {
        if (reader.TakeText("repair") is not { } setting)
            return false;
        if (YamlBoolean.Parse(setting.Value) is { } isOn)
            return !isOn;
        problems.Add(
            setting.At,
            $"'repair' must be on or off, got '{setting.Value}': set the mode of all clusters under 'defaults'"
        );
        return false;
    }

    static RepairMode? ReadMode(string key, Setting? setting, Problems problems)
    {
        switch (setting?.Value)
        {
            case null:
                return null;
            case "observe":
                return RepairMode.Observe;
            case "propose":
                return RepairMode.Propose;
            case "protect":
                return RepairMode.Protect;
            case "fence":
                return RepairMode.Fence;
            case "rejoin":
                return RepairMode.Rejoin;
            default:
                problems.Add(
                    setting.At,
                    $"'{key}' must be observe, propose, protect, fence or rejoin, got '{setting.Value}'"
                );
                return null;
        }
    }
}
