using CliWrap;

namespace Primacy.Lab.Servers;

/// <summary>Finds and runs programs of this machine.</summary>
internal static class ExternalProgram
{
    public static string[] SearchPath => (Environment.GetEnvironmentVariable("PATH") ?? "").Split(':');

    public static bool IsInPath(string name) => SearchPath.Any(directory => File.Exists(Path.Combine(directory, name)));

    /// <summary>Returns a command that does not throw for an exit code, which the caller checks.</summary>
    public static Command Command(string program, IReadOnlyList<string> arguments) =>
        Cli.Wrap(program).WithArguments(arguments).WithValidation(CommandResultValidation.None);
}
