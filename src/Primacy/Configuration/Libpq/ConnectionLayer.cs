namespace Primacy.Configuration.Libpq;

/// <summary>
/// The connection parameters of one source: a connection string, the keys of a cluster, or the defaults of a file.
/// </summary>
internal sealed class ConnectionLayer
{
    /// <summary>Not a keyword of libpq, but handled like one: a file that contains only the password.</summary>
    public const string PasswordFile = "passwordFile";

    readonly Dictionary<string, Setting> _settings = [];

    public Setting? this[string keyword] => _settings.GetValueOrDefault(keyword);

    public IEnumerable<string> Keywords => _settings.Keys;

    /// <summary>Returns a layer with one parameter, such as a default.</summary>
    public static ConnectionLayer Of(string keyword, string value, SourceLocation at) =>
        new() { _settings = { [keyword] = new Setting(value, at) } };

    /// <summary>Sets a parameter. A later value replaces an earlier one, as in libpq.</summary>
    public void Set(string keyword, Setting setting) => _settings[keyword] = setting;

    /// <summary>Returns a copy without some keywords.</summary>
    public ConnectionLayer Without(params ReadOnlySpan<string> keywords)
    {
        var layer = new ConnectionLayer();
        foreach (var (keyword, setting) in _settings)
        {
            if (!keywords.Contains(keyword))
                layer.Set(keyword, setting);
        }
        return layer;
    }

    /// <summary>Adds the parameters of the service that this source names, where it has none of its own.</summary>
    public ConnectionLayer AddService(ProcessEnvironment environment, Problems problems)
    {
        if (this["service"] is not { Value.Length: > 0 } service)
            return this;
        var defined = ServiceFile.Read(service, this["servicefile"], environment, problems);
        foreach (var (keyword, setting) in defined._settings)
            _settings.TryAdd(keyword, setting);
        return this;
    }

    /// <summary>Sets a parameter of libpq or a setting of the server, or reports why it is not accepted.</summary>
    /// <param name="name">The keyword.</param>
    /// <param name="isFromExporter">True to accept all settings of the server, as postgres_exporter does.</param>
    public void Add(Setting name, Setting value, Problems problems, bool isFromExporter = false)
    {
        problems.Secrets.Check(value);
        if (name.Value is "requiressl")
            Set("sslmode", value with { Value = value.Value is ['1', ..] ? "require" : "prefer" });
        else if (LibpqKeywords.Find(name.Value) is { } keyword)
            Set(keyword.Name, keyword.Check(value.Value, name.At, problems) ? value : value with { Value = "" });
        else if (ServerSettings.OfGoDriver.Contains(name.Value))
            problems.Note(name.At, $"'{name.Value}' has no effect");
        else if (ServerSettings.IsCommon(name.Value) || (isFromExporter && ServerSettings.IsPossible(name.Value)))
            Set("options", new(ServerSettings.Append(this["options"]?.Value, name.Value, value.Value), value.At));
        else
            problems.Add(name.At, Unknown(name.Value));
    }

    /// <summary>Parses a connection string.</summary>
    public static ConnectionLayer FromString(Setting text, Problems problems, bool isFromExporter = false)
    {
        var layer = new ConnectionLayer();
        var parameters = ConnectionStringParser.Parse(text.Value, out var error);
        // After a password with a space, or within one of a URI, an unknown word may be a part of that password.
        var isUri = ConnectionStringParser.IsUri(text.Value);
        var suspects = isUri
            ? parameters.Where(one => one.KeywordAt < text.Value.LastIndexOf('@'))
            : parameters.SkipWhile(one => one.Keyword is not ("password" or "sslpassword"));
        foreach (var word in suspects.Select(one => one.Keyword).Where(word => LibpqKeywords.Suggest(word) is ""))
            problems.Secrets.AddRest(new(word, text.At));
        // "options" first, since settings of the server are appended to it.
        foreach (var parameter in parameters.OrderBy(parameter => parameter.Keyword is not "options"))
            layer.Add(
                new Setting(parameter.Keyword, text.At.Offset(parameter.KeywordAt)),
                new Setting(parameter.Value, text.At.Offset(parameter.ValueAt)),
                problems,
                isFromExporter
            );
        if (error is { })
            problems.Add(text.At.Offset(error.At), error.Message);
        return layer;
    }

    /// <summary>
    /// The word is shown only if it could be a keyword. Anything else may be the rest of a password with spaces.
    /// </summary>
    static string Unknown(string word) =>
        word.All(c => char.IsAsciiLetter(c) || c == '_')
            ? $"unknown connection parameter '{word}'."
                + (
                    LibpqKeywords.Suggest(word) is { Length: > 0 } similar
                        ? similar
                        : " Write a setting of the server as options='-c NAME=VALUE'."
                )
            : "invalid connection parameter: put values with spaces in single quotes";
}

/// <summary>
/// The connection parameters of several sources in order of precedence, followed by libpq's environment variables.
/// </summary>
internal sealed class ConnectionLayers(
    IReadOnlyList<ConnectionLayer> layers,
    ProcessEnvironment environment,
    Problems problems
)
{
    readonly ConnectionLayer _variables = ReadVariables(layers, environment, problems);

    public ProcessEnvironment Environment { get; } = environment;

    /// <summary>
    /// Returns the configured value, without environment variables. An empty value counts as not set, as in libpq.
    /// </summary>
    public Setting? FindExplicit(string keyword) =>
        layers.Select(layer => layer[keyword]).FirstOrDefault(setting => setting is { Value.Length: > 0 });

    public Setting? Find(string keyword) =>
        FindExplicit(keyword) ?? (_variables[keyword] is { Value.Length: > 0 } variable ? variable : null);

    /// <summary>
    /// Returns the password and the password file of the first source that has either, so that a cluster's password
    /// file overrides a default password.
    /// </summary>
    public (Setting? Password, Setting? File) Password()
    {
        foreach (var layer in layers)
        {
            var (password, file) = (layer["password"], layer[ConnectionLayer.PasswordFile]);
            if (password is { Value.Length: > 0 } || file is { })
                return (password, file);
        }
        return (_variables["password"], null);
    }

    /// <summary>
    /// Reads the variables that nothing overrides; the service of PGSERVICE overrides the others. See
    /// https://www.postgresql.org/docs/current/libpq-envars.html.
    /// </summary>
    static ConnectionLayer ReadVariables(
        IReadOnlyList<ConnectionLayer> layers,
        ProcessEnvironment environment,
        Problems problems
    )
    {
        var variables = new ConnectionLayer();
        Read("service", "PGSERVICE");
        variables.AddService(environment, problems);
        foreach (var (keyword, support, variable) in LibpqKeywords.All)
        {
            if (variable is { } name && Read(keyword, name) && support is KeywordSupport.Ignored ignored)
                problems.Note(new SourceLocation(name), $"has no effect: {ignored.Why}");
        }
        if (variables["sslmode"] is null)
            Read("requiressl", "PGREQUIRESSL");
        if (environment.GetVariable("PGDATESTYLE") is not null)
            problems.Note(new SourceLocation("PGDATESTYLE"), "has no effect: dates are read in ISO format");
        return variables;

        bool Read(string keyword, string name)
        {
            if (
                environment.GetVariable(name) is not { } value
                || layers.Append(variables).Any(layer => layer[keyword] is { Value.Length: > 0 })
            )
                return false;
            var at = new SourceLocation(name);
            variables.Add(new Setting(keyword, at), new Setting(value, at), problems);
            return true;
        }
    }
}
