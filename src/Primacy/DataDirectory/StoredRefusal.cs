using System.Text;
using Primacy.Guarding;

namespace Primacy.DataDirectory;

/// <summary>
/// The members because of which the guard has refused a start. systemd may repeat the start until they happen not to
/// answer. The file is valid for one timeline of the server, and backups skip it.
/// </summary>
internal sealed class StoredRefusal(string data, ControlData control)
{
    public string FilePath { get; } = PathIn(data);

    string Heading =>
        $"'primacy guard' has refused to start {control.System} on timeline {control.Timeline}, because of:";

    public static string PathIn(string data) => Path.Combine(data, $"{DataFiles.Temporary}.guard-refusal");

    /// <summary>Stores the rivals among the answers, and returns the earlier ones that do not respond now.</summary>
    public MemberAnswer[] Update(MemberAnswer[] answers, Action<string> warn)
    {
        string[] lines = File.Exists(FilePath) ? File.ReadAllLines(FilePath) : [];
        var earlier = lines is [var heading, .. var rest] && heading == Heading ? rest : [];
        var silent = Array.FindAll(answers, one => one.Role is MemberRole.Unknown && earlier.Contains(one.Id.Name));
        string[] names = [.. answers.Where(one => one.IsRival || silent.Contains(one)).Select(one => one.Id.Name)];
        try
        {
            if (!names.SequenceEqual(earlier))
                Write(names);
        }
        catch (Exception fault) when (fault is IOException or UnauthorizedAccessException)
        {
            warn($"warning: the members' responses are not stored for the next start: {fault.Message}");
        }
        return silent;
    }

    void Write(string[] names)
    {
        File.Delete(FilePath);
        if (names is [])
            return;
        // Root may run the guard, and must not write through a link of the directory's owner.
        using var file = new FileStream(FilePath, FileMode.CreateNew);
        file.Write(Encoding.UTF8.GetBytes($"{Heading}\n{string.Join('\n', names)}\n"));
        file.Flush(flushToDisk: true);
    }
}
