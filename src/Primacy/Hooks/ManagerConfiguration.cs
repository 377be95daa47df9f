using System.Text;
using System.Text.Json.Nodes;
using Primacy.DataDirectory;

namespace Primacy.Hooks;

/// <summary>
/// The configuration file of an HA manager. A change adds one line with a comment, and turns the former lines of that
/// setting into comments. So the file itself has all that is needed to reverse it. A file that names a hook without
/// that comment is taken to be generated from a template, which would undo any change of that setting.
/// </summary>
internal abstract class ManagerConfiguration(string path)
{
    /// <summary>The end of the wrapper's directory, which needs no escapes in a manager's configuration.</summary>
    public const string BinSuffix = "hooks/bin";

    public const string CatchUpScript = "before-promotion";

    static readonly UTF8Encoding StrictUtf8 = new(encoderShouldEmitUTF8Identifier: false, throwOnInvalidBytes: true);

    /// <summary>The file without symbolic links, as it was found at first.</summary>
    readonly string _target = RejoinDirectories.ResolveLinks(path);

    /// <summary>The file that is edited.</summary>
    public string Path => path;

    /// <summary>All files that the manager is given.</summary>
    public virtual IReadOnlyList<string> Files => [path];

    /// <summary>All files from which a setting can come.</summary>
    protected abstract IEnumerable<string> Sources { get; }

    /// <summary>Returns the start of the comment that keeps a former line of a setting.</summary>
    public static string FormerPrefixOf(string name) => $"# {name} before primacy hooks: ";

    /// <summary>Returns the file that has a text outside of its comment lines, or else the edited one.</summary>
    public string FindSource(string text) =>
        Sources.LastOrDefault(file =>
            File.ReadLines(file)
                .Any(line => !line.TrimStart().StartsWith('#') && line.Contains(text, StringComparison.Ordinal))
        ) ?? path;

    public JsonNode? Get(string name) => Find(Read(), name);

    /// <summary>Returns the value that a setting would have without the hooks.</summary>
    public JsonNode? GetFormer(string name) => Find(Without(Read(), name), name);

    /// <summary>Returns that value only if it is set on this host, and not for the whole cluster.</summary>
    public JsonNode? GetFormerLocal(string name) => FindLocal(Without(Read(), name), name);

    /// <summary>Returns that local value only if it stands elsewhere, as in an anchor or in another file.</summary>
    public JsonNode? GetInherited(string name) =>
        Read().Contains(FormerPrefixOf(name), StringComparison.Ordinal) ? null : GetFormerLocal(name);

    /// <exception cref="HookException">The file has a form that cannot be edited.</exception>
    public HookChange Set(string name, JsonNode value) =>
        Edit(
            $"Set in {path}: {Format(name, value)}",
            text => JsonNode.DeepEquals(Find(text, name), value) ? text : With(text, name, value)
        );

    public HookChange Reset(string name) => Edit($"Restore {name} in {path}", text => Without(text, name));

    /// <summary>Returns the value that a setting has if the edited file has this text.</summary>
    protected abstract JsonNode? Find(string text, string name);

    protected virtual JsonNode? FindLocal(string text, string name) => Find(text, name);

    /// <summary>Returns the line of a setting, without indentation.</summary>
    protected abstract string Format(string name, JsonNode value);

    /// <summary>Returns the indexes of the present lines of a setting, and the place for a new line.</summary>
    protected abstract (IEnumerable<int> Present, int Index, int Indent) Locate(string[] lines, string name);

    /// <exception cref="HookException">The edit of a setting changes more than that setting.</exception>
    protected virtual void CheckEdit(string before, string after, string name) { }

    /// <summary>Returns the comment that ends the line of a setting which Primacy has written.</summary>
    static string SignatureOf(string name) => $" # {name} is set by primacy hooks";

    string Read() => Decode(File.ReadAllBytes(_target));

    string Decode(byte[] content)
    {
        try
        {
            return StrictUtf8.GetString(content);
        }
        catch (DecoderFallbackException fault)
        {
            throw new HookException($"{path} is not in UTF-8, at byte {fault.Index}", fault);
        }
    }

    string With(string text, string name, JsonNode value)
    {
        var lines = Without(text, name).Split('\n');
        var (present, index, indent) = Locate(lines, name);
        foreach (var at in present.ToArray())
            lines[at] = FormerPrefixOf(name) + lines[at];
        var line = new string(' ', indent) + Format(name, value) + SignatureOf(name);
        var changed = string.Join('\n', [.. lines[..index], line, .. lines[index..]]);
        CheckEdit(text, changed, name);
        return JsonNode.DeepEquals(Find(changed, name), value)
            ? changed
            : throw new HookException($"{name} in {path} would have no effect, because another place sets it");
    }

    /// <summary>A line or a value that a person has replaced applies, and the former lines stay comments.</summary>
    static string Without(string text, string name)
    {
        var (lines, prefix) = (text.Split('\n').ToList(), FormerPrefixOf(name));
        var hook = name switch
        {
            "pg_bindir" or "bin_name" => BinSuffix,
            "promote_command" or "pre_promote" => CatchUpScript,
            _ => "",
        };
        var wasSet = lines.RemoveAll(IsOwn) > 0;
        return string.Join('\n', lines)
            .Replace(SignatureOf(name), "", StringComparison.Ordinal)
            .Replace(prefix, wasSet ? "" : "# ", StringComparison.Ordinal);

        bool IsOwn(string line) =>
            line.TrimEnd().EndsWith(SignatureOf(name), StringComparison.Ordinal)
            && line.Contains(hook, StringComparison.Ordinal);
    }

    HookChange Edit(string description, Func<string, string> change)
    {
        var text = Read();
        return new(description, cancellation => Task.Run(() => Rewrite(change), cancellation))
        {
            IsDone = change(text) == text,
            NeedsReload = true,
        };
    }

    /// <summary>Writes in place, which keeps the file's owner and labels, and works for a mounted file.</summary>
    void Rewrite(Func<string, string> change)
    {
        using var file = new FileStream(
            _target,
            FileMode.Open,
            FileAccess.ReadWrite,
            FileShare.ReadWrite,
            bufferSize: 0
        );
        // The server's user often owns the directory, and could lead root to another file while the operator is asked.
        if (new FileInfo($"/proc/self/fd/{file.SafeFileHandle.DangerousGetHandle()}").LinkTarget != _target)
            throw new HookException($"{path} was replaced in the meantime, and is not changed: check it");
        var before = new byte[file.Length];
        file.ReadExactly(before);
        var after = StrictUtf8.GetBytes(change(Decode(before)));
        // Empty lines reserve the space first, so that a full disk leaves a valid file.
        file.Write([.. Enumerable.Repeat((byte)'\n', Math.Max(0, after.Length - before.Length))]);
        file.Position = 0;
        file.Write(after);
        file.SetLength(after.Length);
        file.Flush(flushToDisk: true);
    }
}
