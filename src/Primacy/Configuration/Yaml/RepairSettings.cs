using System.Globalization;
using Primacy.Monitoring;
using Primacy.Repair;
using Primacy.Wal;

namespace Primacy.Configuration.Yaml;

/// <summary>
/// Reads <c>repair</c> in a cluster or the defaults: the mode, or a mapping with mode, role and options.
/// </summary>
internal static class RepairSettings
{
    /// <summary>Reads the settings of a cluster, of discovered clusters or of the defaults.</summary>
    public static ClusterOptions Read(MappingReader reader, ClusterOptions defaults)
    {
        if (reader.Take("repair") is not YamlNode.Mapping)
            return defaults with { Repair = ReadMode(reader, "repair") ?? defaults.Repair };
        var keys = reader.TakeMapping("repair")!;
        var (user, file) = (keys.TakeText("user"), keys.TakeText("passwordFile"));
        if (file is { } && !keys.Has("user"))
            keys.Problems.Add(file.At, "'passwordFile' requires 'user', the role that stops servers");
        return defaults with
        {
            Repair = ReadMode(keys, "mode") ?? defaults.Repair,
            RepairLogin = user is null ? defaults.RepairLogin : new RepairLogin(user.Value, keys.ToPath(file)),
            RepairOptions = ReadOptions(keys, defaults.RepairOptions),
        };
    }

    /// <summary>Reads the global switch, which overrides the modes of all clusters.</summary>
    public static bool IsOff(MappingReader reader)
    {
        if (reader.TakeText("repair") is not { } setting)
            return false;
        if (YamlBoolean.Parse(setting.Value) is { } isOn)
            return !isOn;
        reader.Problems.Add(
            setting.At,
            $"'repair' must be on or off, got '{setting.Value}': set the mode of all clusters under 'defaults'"
        );
        return false;
    }

    static RepairMode? ReadMode(MappingReader reader, string key) =>
        reader.TakeChoice(
            key,
            ("observe", RepairMode.Observe),
            ("propose", RepairMode.Propose),
            ("protect", RepairMode.Protect)
        );

    static RepairOptions ReadOptions(MappingReader keys, RepairOptions defaults)
    {
        var gap = ReadGap(keys);
        return new()
        {
            IsShadow = keys.TakeFlag("shadow") ?? defaults.IsShadow,
            VetoTime = keys.TakeDuration("vetoTime", TimeSpan.Zero, TimeSpan.FromHours(1)) ?? defaults.VetoTime,
            HasVetoTime = keys.Has("vetoTime") || defaults.HasVetoTime,
            RouterTime = keys.TakeDuration("routerTime", TimeSpan.Zero, TimeSpan.FromHours(1)) ?? defaults.RouterTime,
            HasRouterTime = keys.Has("routerTime") || defaults.HasRouterTime,
            Bookkeeping = ReadTables(keys, "bookkeeping") ?? defaults.Bookkeeping,
            MaxLostTransactions = ReadLossLimit(keys) ?? defaults.MaxLostTransactions,
            RejoinsWithoutCopy = keys.TakeFlag("rejoinWithoutCopy") ?? defaults.RejoinsWithoutCopy,
            MovesSequences = keys.TakeFlag("moveSequences") ?? defaults.MovesSequences,
            AllowsCatchUp = keys.TakeFlag("catchUp") ?? defaults.AllowsCatchUp,
            SequenceGap = gap?.Size ?? defaults.SequenceGap,
            FitsGapToUse = gap?.IsAuto ?? defaults.FitsGapToUse,
            StopCommand = ReadCommand(keys, "stopCommand", RepairCommand.ServerPlaceholders) ?? defaults.StopCommand,
            RejoinCommand = ReadCommand(keys, "rejoinCommand", RepairCommand.AllPlaceholders) ?? defaults.RejoinCommand,
            CheckCommand = ReadCommand(keys, "checkCommand", RepairCommand.ServerPlaceholders) ?? defaults.CheckCommand,
            RejoinTimeout =
                keys.TakeDuration("rejoinTimeout", TimeSpan.FromSeconds(1), TimeSpan.FromDays(7))
                ?? defaults.RejoinTimeout,
        };
    }

    static long? ReadLossLimit(MappingReader keys) =>
        keys.TakeValue<long>(
            "maxLostTransactions",
            "unlimited, or a whole number from 0 on",
            text =>
                text is "unlimited" ? RepairOptions.Unlimited
                : long.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var limit) ? limit
                : null
        );

    static (long Size, bool IsAuto)? ReadGap(MappingReader keys) =>
        keys.TakeValue<(long, bool)>(
            "sequenceGap",
            $"auto, or a whole number from 0 to {SequenceGaps.Largest}",
            text =>
                text is "auto" ? (SequenceGaps.Largest, true)
                : long.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var size)
                && size <= SequenceGaps.Largest
                    ? (size, false)
                : null
        );

    static EquatableArray<TablePattern>? ReadTables(MappingReader keys, string key)
    {
        List<TablePattern> tables = [];
        foreach (var setting in keys.TakeTexts(key))
        {
            if (TablePattern.Parse(setting.Value) is { } table)
                tables.Add(table);
            else
                keys.Problems.Add(
                    setting.At,
                    $"'{key}' must list SCHEMA.TABLE, SCHEMA.* or DATABASE.SCHEMA.TABLE, got '{setting.Value}'"
                );
        }
        return keys.Has(key) ? tables.ToEquatableArray() : (EquatableArray<TablePattern>?)null;
    }

    static EquatableArray<string>? ReadCommand(MappingReader keys, string key, IReadOnlyList<string> known)
    {
        if (keys.TakeTexts(key) is not [var program, ..] words)
            return null;
        var used = words.SelectMany(word => RepairCommand.FindPlaceholders(word.Value)).ToArray();
        if (words.Count == 1 && program.Value.Contains(' '))
            keys.Problems.Add(
                program.At,
                $"'{key}' must be a list of the program and its arguments, as it runs without a shell"
            );
        else if (used.Except(known).FirstOrDefault() is { } unknown)
            keys.Problems.Add(
                program.At,
                $"'{key}' has the unknown placeholder {{{unknown}}}. Known: {string.Join(", ", known)}"
            );
        // Such a command would act on the same server, whichever one has lost.
        else if (!used.Any(name => name is "instance" or "host" or "port"))
            keys.Problems.Add(program.At, $"'{key}' must name the server with {{instance}}, {{host}} or {{port}}");
        var path = program.Value.Contains('/') ? keys.ToPath(program)! : program.Value;
        return [path, .. words.Skip(1).Select(word => word.Value)];
    }
}
