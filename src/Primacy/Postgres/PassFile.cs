using System.Text;
using Primacy.Files;

namespace Primacy.Postgres;

/// <summary>
/// Reads password files as libpq does. See https://www.postgresql.org/docs/current/libpq-pgpass.html.
/// </summary>
internal static class PassFile
{
    /// <summary>The fields before the password: host, port, database and user.</summary>
    const int KeyFields = 4;

    /// <summary>The default directories of sockets in common builds of libpq, for which "localhost" stands.</summary>
    static readonly string[] DefaultSocketDirectories = ["/var/run/postgresql", "/run/postgresql", "/tmp"];

    public static string PathOf(ConnectionSettings settings) =>
        settings.PassFile
        ?? Path.Combine(
            Environment.GetFolderPath(
                Environment.SpecialFolder.UserProfile,
                Environment.SpecialFolderOption.DoNotVerify
            ),
            ".pgpass"
        );

    /// <summary>
    /// Returns the password of the first matching line; null without one. If no line has the host's name, its address
    /// is looked for.
    /// </summary>
    public static string? Find(ConnectionSettings settings)
    {
        var path = PathOf(settings);
        var lines = settings.PassFile is not null || File.Exists(path) ? InputFile.ReadAllLines(path) : [];
        var name = DefaultSocketDirectories.Contains(settings.Host) ? "localhost" : settings.ServerName;
        return Find(name) ?? Find(settings.Host);

        string? Find(string host) =>
            lines
                .Select(line => Match(line, [host, $"{settings.Port}", settings.Database, settings.User]))
                .FirstOrDefault(password => password is not null);
    }

    /// <summary>Describes a probable mistake in a line, without its content; null if there is none.</summary>
    public static string? FindMistake(string line) =>
        Split(line) switch
        {
            _ when line.TrimStart() is "" or ['#', ..] => null,
            _ when TextFile.IndexOfUndecoded(line) >= 0 => $"the line {TextFile.NotUtf8}",
            { Count: <= KeyFields } => "skipped a line that is not host:port:database:user:password",
            { Count: > KeyFields + 1 } => @"the line has more than five fields: write ':' in a value as '\:'",
            _ when line != line.Trim() => "the line begins or ends with a space, which is part of the value",
            _ => null,
        };

    static string? Match(string line, string[] wanted)
    {
        var fields = Split(line);
        var at = 0;
        foreach (var value in wanted)
        {
            // The colons of an IPv6 address need not be escaped.
            var length = value.Count(c => c == ':') + 1;
            if (at < fields.Count && (fields[at].IsWildcard || fields[at].Text == value))
                at++;
            else if (string.Join(':', fields.Skip(at).Take(length).Select(field => field.Text)) == value)
                at += length;
            else
                return null;
        }
        return at < fields.Count ? fields[at].Text : null;
    }

    static List<(string Text, bool IsWildcard)> Split(string line)
    {
        var fields = new List<(string, bool)>();
        for (var at = 0; at <= line.Length; at++)
        {
            var (start, text) = (at, new StringBuilder());
            for (; at < line.Length && line[at] != ':'; at++)
                text.Append(line[at] == '\\' && at + 1 < line.Length ? line[++at] : line[at]);
            fields.Add((text.ToString(), line[start..at] == "*"));
        }
        return fields;
    }
}
