using Primacy.Files;

namespace Primacy.Configuration.Libpq;

/// <summary>
/// Reads connection service files. See https://www.postgresql.org/docs/current/libpq-pgservice.html.
/// </summary>
internal static class ServiceFile
{
    /// <summary>The defaults of PGSYSCONFDIR in the packages of Debian, postgresql.org and Red Hat.</summary>
    static readonly string[] SystemDirectories = ["/etc/postgresql-common", "/etc/sysconfig/pgsql", "/etc"];

    /// <summary>Returns the parameters of a service, from the user's file or else from that of the system.</summary>
    public static ConnectionLayer Read(
        Setting service,
        Setting? file,
        ProcessEnvironment environment,
        Problems problems
    )
    {
        var named = file?.Value ?? environment.GetVariable("PGSERVICEFILE");
        var directories = environment.GetVariable("PGSYSCONFDIR") is { } directory ? [directory] : SystemDirectories;
        string[] paths =
        [
            named ?? Path.Combine(environment.HomeDirectory, ".pg_service.conf"),
            .. directories.Select(one => Path.Combine(one, "pg_service.conf")),
        ];
        foreach (var path in paths.Where(path => path == named || environment.FileExists(path)))
        {
            try
            {
                if (ReadSection(path, service.Value, problems) is { } layer)
                    return layer;
            }
            catch (Exception e) when (e is IOException or UnauthorizedAccessException)
            {
                problems.Add(
                    service.At,
                    $"cannot read the service file {InputFile.Show(path)}: {FilePermissions.DescribeError(e)}"
                );
                return new ConnectionLayer();
            }
        }
        // It is not ignored, since its definition may demand TLS.
        var remedy = service.At.Source is "PGSERVICE" ? ": define it, or unset PGSERVICE" : "";
        problems.Add(service.At, $"the service '{service.Value}' is not defined in {string.Join(", ", paths)}{remedy}");
        return new ConnectionLayer();
    }

    static ConnectionLayer? ReadSection(string path, string name, Problems problems)
    {
        var lines = Array.ConvertAll(InputFile.ReadAllLines(path), line => line.Trim());
        var header = Array.FindIndex(lines, line => line.StartsWith($"[{name}]", StringComparison.Ordinal));
        if (header < 0)
            return null;
        var layer = new ConnectionLayer();
        for (var i = header + 1; i < lines.Length && lines[i] is not ['[', ..]; i++)
        {
            var at = new SourceLocation(path, i + 1, 1);
            if (lines[i] is "" or ['#', ..])
                continue;
            if (TextFile.IndexOfUndecoded(lines[i]) >= 0)
                problems.Add(at, $"the line {TextFile.NotUtf8}");
            else if (lines[i].StartsWith("ldap", StringComparison.Ordinal))
                problems.Add(at, "LDAP lookups are not supported: specify the parameters");
            else if (lines[i].Split('=', 2) is not [var keyword, var value] || keyword != keyword.TrimEnd())
                problems.Add(at, "the line must be keyword=value, without spaces around '='");
            else if (keyword is "service" or "servicefile")
                problems.Add(at, "a service cannot refer to another service");
            // Unlike in a connection string, the first value is used.
            else if (layer[keyword] is null)
                layer.Add(new Setting(keyword, at), new Setting(value, at), problems);
        }
        return layer;
    }
}
