using System.Text;
using System.Text.RegularExpressions;

namespace Primacy.Topology;

/// <summary>
/// The value of synchronous_standby_names that a guard's hold has replaced in postgresql.auto.conf. It is part of the
/// first name that the hold waits for, so that the server has all that is needed to end the hold.
/// </summary>
/// <param name="StandbyNames">The former value; null if that file did not set it.</param>
internal sealed partial record HoldSettings(string? StandbyNames)
{
    public const string Mark = "primacy_hold";

    const string Setting = "synchronous_standby_names";

    /// <summary>The statement that ends the hold, with the next reload.</summary>
    public string ReleaseStatement => FenceSettings.Statement(Setting, StandbyNames);

    /// <summary>Reads a value of synchronous_standby_names; null if it is not that of a hold.</summary>
    public static HoldSettings? Parse(string standbyNames) =>
        Pattern().Match(standbyNames) is { Success: true, Groups: var groups }
            ? new(
                groups["names"] is { Success: true } hex
                    ? Encoding.UTF8.GetString(Convert.FromHexString(hex.Value))
                    : null
            )
            : null;

    /// <summary>Returns the standbys that a hold names; none for another value.</summary>
    public static IEnumerable<string> ListStandbys(string standbyNames) =>
        Parse(standbyNames) is null ? [] : SynchronousStandbys.Parse(standbyNames).Names.Skip(1);

    /// <summary>
    /// Returns the statement with which commits wait for the members. It asks for no less than the user's own
    /// synchronous replication: for as many standbys, and only for the members that the user has named, if any.
    /// </summary>
    /// <param name="inEffect">The present value, from any file.</param>
    /// <param name="members">The application_name of each member that is a standby.</param>
    public string SetStatement(string inEffect, IEnumerable<string> members)
    {
        var own = SynchronousStandbys.Parse(inEffect);
        // That name would let every connection confirm a commit.
        string[] all = [.. members.Where(name => name is not ("*" or ""))];
        var names = Array.FindAll(all, own.Includes) is [_, ..] chosen ? chosen : all;
        var mark = StandbyNames is null
            ? Mark
            : $"{Mark}_x{Convert.ToHexStringLower(Encoding.UTF8.GetBytes(StandbyNames))}";
        var list = string.Join(", ", names.Prepend(mark).Select(SynchronousStandbys.Quote));
        return FenceSettings.Statement(Setting, $"ANY {Math.Max(1, own.Required)} ({list})");
    }

    [GeneratedRegex($@"\AANY [0-9]+ \({Mark}(_x(?<names>([0-9a-f][0-9a-f])*))?[,)]")]
    private static partial Regex Pattern();
}
