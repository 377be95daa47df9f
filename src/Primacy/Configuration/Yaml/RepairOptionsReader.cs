using System.Globalization;
using Primacy.Repair;
using Primacy.Wal;

namespace Primacy.Configuration.Yaml;

/// <summary>Reads the commands and limits in the mapping <c>repair</c>.</summary>
internal sealed class RepairOptionsReader(MappingReader keys, string directory, Problems problems)
{
    public RepairOptions Read(RepairOptions defaults) =>
        new()
        {
            IsShadow = keys.TakeFlag("shadow") ?? defaults.IsShadow,
            VetoTime = ReadDuration("vetoTime", TimeSpan.Zero, TimeSpan.FromHours(1)) ?? defaults.VetoTime,
            RouterTime = ReadDuration("routerTime", TimeSpan.Zero, TimeSpan.FromHours(1)) ?? defaults.RouterTime,
            Bookkeeping = ReadTables("bookkeeping") ?? defaults.Bookkeeping,
            MaxLostTransactions = ReadCount("maxLostTransactions") ?? defaults.MaxLostTransactions,
            FencesOverLimit = keys.TakeFlag("fenceOverLimit") ?? defaults.FencesOverLimit,
            RejoinsWithoutCopy = keys.TakeFlag("rejoinWithoutCopy") ?? defaults.RejoinsWithoutCopy,
            StopCommand = ReadCommand("stopCommand", RepairCommand.ServerPlaceholders) ?? defaults.StopCommand,
            RejoinCommand = ReadCommand("rejoinCommand", RepairCommand.AllPlaceholders) ?? defaults.RejoinCommand,
            CheckCommand = ReadCommand("checkCommand", RepairCommand.ServerPlaceholders) ?? defaults.CheckCommand,
            RejoinTimeout =
                ReadDuration("rejoinTimeout", TimeSpan.FromSeconds(1), TimeSpan.FromDays(7)) ?? defaults.RejoinTimeout,
        };

    TimeSpan? ReadDuration(string key, TimeSpan min, TimeSpan max) =>
        DurationSyntax.Read(key, keys.TakeText(key), min, max, problems);

    EquatableArray<TablePattern>? ReadTables(string key)
    {
        List<TablePattern> tables = [];
        foreach (var setting in keys.TakeTexts(key))
        {
            if (TablePattern.Parse(setting.Value) is { } table)
                tables.Add(table);
            else
                problems.Add(
                    setting.At,
                    $"'{key}' must list SCHEMA.TABLE, SCHEMA.* or DATABASE.SCHEMA.TABLE, got '{setting.Value}'"
                );
        }
        return keys.Has(key) ? tables.ToEquatableArray() : (EquatableArray<TablePattern>?)null;
    }

    long? ReadCount(string key)
    {
        if (keys.TakeText(key) is not { } setting)
            return null;
        if (!long.TryParse(setting.Value, NumberStyles.None, CultureInfo.InvariantCulture, out var count))
            problems.Add(setting.At, $"'{key}' must be a whole number from 0 on, got '{setting.Value}'");
        return count;
    }

    EquatableArray<string>? ReadCommand(string key, IReadOnlyList<string> known)
    {
        if (keys.TakeTexts(key) is not [var program, ..] words)
            return null;
        var used = words.SelectMany(word => RepairCommand.FindPlaceholders(word.Value)).ToArray();
        if (words.Count == 1 && program.Value.Contains(' '))
            problems.Add(
                program.At,
                $"'{key}' must be a list of the program and its arguments, as it runs without a shell"
            );
        else if (used.Except(known).FirstOrDefault() is { } unknown)
            problems.Add(
                program.At,
                $"'{key}' has the unknown placeholder {{{unknown}}}. Known: {string.Join(", ", known)}"
            );
        // Such a command would act on the same server, whichever one has lost.
        else if (!used.Any(name => name is "instance" or "host" or "port"))
            problems.Add(program.At, $"'{key}' must name the server with {{instance}}, {{host}} or {{port}}");
        var path = program.Value.Contains('/') ? Path.GetFullPath(program.Value, directory) : program.Value;
        return [path, .. words.Skip(1).Select(word => word.Value)];
    }
}
