using System.Globalization;
using Primacy.Notifications;
using Primacy.Notifications.Command;

namespace Primacy.Tests.Notifications.Contract;

/// <summary>A shell script that acts as the command of a receiver.</summary>
sealed class CommandTestReceiver : ITestReceiver
{
    /// <summary>
    /// Reads its behavior from a file and stores each input in another. A killed process leaves its file in "running",
    /// which is ignored because the process no longer exists.
    /// </summary>
    const string Script = """
        cd "$1"
        echo "$$" >> attempts
        count=0
        for other in running/*; do kill -0 "${other#running/}" 2> /dev/null && count=$((count + 1)); done
        echo "$count" >> at-once
        touch "running/$$"
        trap 'rm -f "running/$$"' EXIT
        case "$(cat behavior)" in
            Accepts) cat > "input.part.$$" && mv "input.part.$$" "input.$(date +%s%N).$$" ;;
            FailsTemporarily) cat > /dev/null; echo "try again later" >&2; exit 75 ;;
            Rejects) cat > /dev/null; echo "no such person" >&2; exit 78 ;;
            Hangs) sleep 1000 & wait ;;
            RespondsUnexpectedly) cat > /dev/null; head -c 300000 /dev/urandom; exit 3 ;;
        esac
        """;

    readonly TemporaryDirectory _directory = new();

    public CommandTestReceiver()
    {
        Behavior = ReceiverBehavior.Accepts;
        Directory.CreateDirectory(Path("running"));
    }

    public ReceiverBehavior Behavior
    {
        get;
        set
        {
            field = value;
            // Replaced atomically, since a script may read it at the same time.
            File.WriteAllText(Path("behavior.next"), $"{value}");
            File.Move(Path("behavior.next"), Path("behavior"), overwrite: true);
        }
    }

    /// <summary>A password from the test's environment, which the command must not inherit.</summary>
    public string Secret =>
        Environment.GetEnvironmentVariable("PGPASSWORD") is { Length: > 0 } own ? own : "s3cret-token";

    public int Attempts => Lines("attempts").Length;

    /// <summary>Derived from the number of other processes that each one counted.</summary>
    public int MaxConcurrency =>
        Lines("at-once").Select(line => int.Parse(line, CultureInfo.InvariantCulture) + 1).DefaultIfEmpty().Max();

    public IReadOnlyList<string> Received =>
        [
            .. Directory
                .GetFiles(_directory.Path, "input.*")
                .Where(file => !file.Contains("part", StringComparison.Ordinal))
                .Order(StringComparer.Ordinal)
                .Select(file => RecordingReceiver.Describe(File.ReadAllText(file))),
        ];

    public static Task<ITestReceiver> StartAsync() => Task.FromResult<ITestReceiver>(new CommandTestReceiver());

    public ReceiverOptions Options(TimeSpan timeout) =>
        new CommandOptions
        {
            Program = "/bin/sh",
            Arguments = ["-c", Script, "receiver", _directory.Path],
            Timeout = timeout,
        };

    public ValueTask DisposeAsync()
    {
        _directory.Dispose();
        return default;
    }

    string[] Lines(string file) => File.Exists(Path(file)) ? File.ReadAllLines(Path(file)) : [];

    string Path(string file) => System.IO.Path.Combine(_directory.Path, file);
}
