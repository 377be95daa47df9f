using Primacy.Configuration.Libpq;
using Primacy.Files;
using Primacy.Metrics.Scraping;

namespace Primacy.Configuration.Yaml;

/// <summary>
/// Reads <c>auth_modules</c>, inline or from postgres_exporter's own file. See
/// https://github.com/prometheus-community/postgres_exporter#multi-target-support-beta.
/// </summary>
internal sealed class AuthModulesReader(string directory, Problems problems)
{
    /// <summary>
    /// Parameters that a module must not set under <c>options</c>: the server's address, and those of <c>userpass</c>.
    /// </summary>
    static readonly string[] ForbiddenOptions =
    [
        "host",
        "hostaddr",
        "port",
        "user",
        "password",
        "passfile",
        "service",
        "servicefile",
    ];

    public IReadOnlyList<AuthModule> Read(YamlNode? item) =>
        item switch
        {
            null or YamlNode.Text { Value: "" } => [],
            YamlNode.Text path => ReadFile(path),
            _ => ReadModules(item, "'authModules'", directory),
        };

    List<AuthModule> ReadFile(YamlNode.Text name)
    {
        var path = Path.GetFullPath(name.Value, directory);
        var error = $"cannot read the auth_modules file {name.Value}";
        if (
            problems.TryRead(name.At, error, () => InputFile.ReadAllText(path, InputFile.SettingsBytesMax))
                is not { } text
            || YamlReader.Read(name.Value, new StringReader(text), problems) is not { } root
            || MappingReader.Open(root, "a file of auth_modules", directory, problems) is not { } reader
        )
            return [];
        var modules = reader.Take("auth_modules");
        reader.ReportUnknownKeys();
        return MappingReader.IsEmpty(modules)
            ? []
            : ReadModules(modules, "'auth_modules'", Path.GetDirectoryName(path)!);
    }

    List<AuthModule> ReadModules(YamlNode item, string name, string baseDirectory)
    {
        var modules = new List<AuthModule>();
        if (item is not YamlNode.Mapping mapping)
        {
            problems.Add(item.At, $"{name} must be a path or a mapping of names to modules, got {item.Kind}");
            return modules;
        }
        foreach (var (key, value) in mapping.Entries)
        {
            if (modules.Exists(other => other.Name == key.Value))
                problems.Add(key.At, $"duplicate module '{key.Value}'");
            else if (ReadModule(key, value, baseDirectory) is { } module)
                modules.Add(module);
        }
        var path = Path.Combine(baseDirectory, Path.GetFileName(item.At.Source));
        if (modules.Count > 0)
            FilePermissions.WarnIfWorldReadable(item.At.Source, path, "a password", problems);
        return modules;
    }

    AuthModule? ReadModule(YamlNode.Text name, YamlNode item, string baseDirectory)
    {
        if (MappingReader.Open(item, $"the module '{name.Value}'", baseDirectory, problems) is not { } reader)
            return null;
        var type = reader.TakeText("type");
        if (type?.Value is not "userpass")
            problems.Add(
                (type?.At) ?? name.At,
                $"'type' of '{name.Value}' must be userpass{(type is null ? "" : $", got '{type.Value}'")}"
            );
        if (!reader.Has("userpass"))
            problems.Add(name.At, $"'{name.Value}' requires 'userpass' with 'username' and 'password'");
        var login = reader.TakeMapping("userpass");
        if (login is not null && !(login.Has("username") && login.Has("password")))
            problems.Add(login.At, "'userpass' requires 'username' and 'password'");
        var (user, password) = (login?.TakeText("username"), login?.TakeText("password"));
        var options = ReadOptions(reader.Take("options"), baseDirectory);
        reader.ReportUnknownKeys();
        return new AuthModule(name.Value, user?.Value ?? "", password?.Value ?? "", [.. options]);
    }

    IEnumerable<AuthOption> ReadOptions(YamlNode? item, string baseDirectory)
    {
        var layer = new ConnectionLayer();
        var entries = (item as YamlNode.Mapping)?.Entries ?? [];
        // "options" first, since settings of the server are appended to it.
        foreach (var (key, value) in entries.OrderBy(entry => entry.Key.Value is not "options"))
        {
            if (ForbiddenOptions.Contains(key.Value))
                problems.Add(key.At, $"'{key.Value}' is not allowed under 'options'");
            else if (value is not YamlNode.Text text)
                problems.Add(value.At, $"'{key.Value}' must be a single value, got {value.Kind}");
            else
                layer.Add(key.ToSetting(), text.ToSetting(), problems, isFromExporter: true);
        }
        if (item is not (null or YamlNode.Mapping or YamlNode.Text { Value: "" }))
            problems.Add(item.At, $"'options' must be a mapping, got {item.Kind}");
        ConnectionKeysReader.ResolvePaths(layer, baseDirectory);
        return layer.Keywords.Select(keyword => new AuthOption(keyword, layer[keyword]!.Value));
    }
}
