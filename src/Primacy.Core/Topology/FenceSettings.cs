using System.Text;
using System.Text.RegularExpressions;

namespace Primacy.Topology;

/// <summary>
/// The values that a fence by settings has replaced in postgresql.auto.conf. They are part of the name of the standby
/// that the fence waits for, so that a server has all that is needed to lift it, also a copy of that server.
/// </summary>
/// <param name="ReadOnly">The former default_transaction_read_only; null if that file did not set it.</param>
/// <param name="StandbyNames">The former synchronous_standby_names; null if that file did not set it.</param>
internal sealed partial record FenceSettings(bool? ReadOnly, string? StandbyNames)
{
    /// <summary>The mark of a fence, in synchronous_standby_names and as application_name of a database.</summary>
    public const string Mark = "primacy_fence";

    /// <summary>Marks a fence that a person has approved.</summary>
    public const string ChoiceMark = "primacy_chosen";

    /// <summary>
    /// Sets the fence in psql, in one line for an operator. It builds <see cref="Name"/> on the server, since probes
    /// do not read which file a setting comes from.
    /// </summary>
    public const string SetScript =
        $"SELECT format('ALTER SYSTEM SET synchronous_standby_names = %L', concat('{Mark}', "
        + "max('_' || setting) FILTER (WHERE name = 'default_transaction_read_only'), "
        + "max('_x' || encode(convert_to(setting, 'UTF8'), 'hex')) FILTER (WHERE name = 'synchronous_standby_names'))), "
        + "'ALTER SYSTEM SET default_transaction_read_only = on', 'SELECT pg_reload_conf()', "
        + "'SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE backend_xid IS NOT NULL' "
        + "FROM pg_settings WHERE sourcefile LIKE '%/postgresql.auto.conf' "
        + $@"HAVING current_setting('synchronous_standby_names') NOT LIKE '{Mark}%' \gexec";

    /// <summary>True if a guard has set it without proof of a successor, and will lift it again.</summary>
    public bool IsOfGuard { get; init; }

    /// <summary>The statements that set the fence. The one that saves the former values comes first.</summary>
    public IEnumerable<string> SetStatements =>
        [Statement("synchronous_standby_names", Name), Statement("default_transaction_read_only", "on")];

    /// <summary>The statements that lift the fence. The one that drops the saved values comes last.</summary>
    public IEnumerable<string> LiftStatements =>
        [
            Statement("default_transaction_read_only", ReadOnly is { } isOn ? (isOn ? "on" : "off") : null),
            Statement("synchronous_standby_names", StandbyNames),
        ];

    /// <summary>The statements that lift the fence, in one line for an operator.</summary>
    public string LiftScript => $"{string.Join("; ", LiftStatements)}; SELECT pg_reload_conf();";

    string Name =>
        Mark
        + (IsOfGuard ? "_guard" : "")
        + (ReadOnly is { } isOn ? (isOn ? "_on" : "_off") : "")
        + (StandbyNames is null ? "" : $"_x{Convert.ToHexStringLower(Encoding.UTF8.GetBytes(StandbyNames))}");

    /// <summary>Reads a value of synchronous_standby_names; null if it is not that of a fence.</summary>
    public static FenceSettings? Parse(string standbyNames)
    {
        if (!standbyNames.StartsWith(Mark, StringComparison.Ordinal))
            return null;
        var match = Pattern().Match(standbyNames);
        var (readOnly, names) = (match.Groups["readOnly"], match.Groups["names"]);
        return match.Success
            ? new FenceSettings(
                readOnly.Success ? readOnly.Value == "on" : null,
                names.Success ? Encoding.UTF8.GetString(Convert.FromHexString(names.Value)) : null
            )
            {
                IsOfGuard = match.Groups["guard"].Success,
            }
            : null;
    }

    /// <param name="value">Null to remove the setting from postgresql.auto.conf.</param>
    public static string Statement(string setting, string? value) =>
        value is null ? $"ALTER SYSTEM RESET {setting}" : $"ALTER SYSTEM SET {setting} = {SqlLiteral.Of(value)}";

    [GeneratedRegex($@"\A{Mark}(?<guard>_guard)?(_(?<readOnly>on|off))?(_x(?<names>([0-9a-f][0-9a-f])*))?\z")]
    private static partial Regex Pattern();
}
