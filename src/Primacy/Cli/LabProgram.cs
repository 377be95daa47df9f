using System.Runtime.InteropServices;

namespace Primacy.Cli;

/// <summary>
/// Hands <c>primacy lab</c> over to the program <c>primacy-lab</c>, so that the program that may stop databases does
/// not contain code that downloads and breaks them.
/// </summary>
internal static partial class LabProgram
{
    public const string Name = "primacy-lab";
    public const string CommandName = "lab";
    public const string Description = "Run local PostgreSQL servers and inject faults.";

    /// <summary>Returns true for a <c>lab</c> command, and for a request of the shell to complete one.</summary>
    public static bool Handles(string[] arguments)
    {
        if (arguments is [var directive, var line] && directive.StartsWith("[suggest", StringComparison.Ordinal))
        {
            // The first word is the program, and the last one is still being typed.
            return IsLabCommand(line.Split(' ').Skip(1).SkipLast(1).Where(word => word.Length > 0));
        }
        return IsLabCommand(arguments);
    }

    /// <summary>
    /// Replaces this process by the lab, which so gets its terminal, its signals and its exit code. Returns only if
    /// that fails.
    /// </summary>
    public static int Run(string[] arguments, TextWriter error)
    {
        var command = CommandOf(Name);
        if (OperatingSystem.IsWindows())
        {
            error.WriteLine("primacy: the lab needs Linux.");
        }
        else if (!File.Exists(command[^1]))
        {
            error.WriteLine(
                $"primacy: 'primacy lab' needs a second program, and {command[^1]} does not exist. Install the .deb, "
                    + "the .rpm or the whole tarball, which contain it. The container image does not."
            );
        }
        else
        {
            RemoveDiagnosticSocket();
            _ = Execute(command[0], [.. command, .. arguments, null]);
            error.WriteLine(
                $"primacy: cannot start {command[0]}: {Marshal.GetLastPInvokeErrorMessage()}. "
                    + "Check its permissions, or install Primacy again."
            );
        }
        return ExitCodes.Failed;
    }

    /// <summary>
    /// Returns the command that starts a program in the directory of this one: a native executable, or the .NET host
    /// with an assembly. PATH is not searched, because it may lead to another version.
    /// </summary>
    public static string[] CommandOf(string program)
    {
        var path = Path.Combine(AppContext.BaseDirectory, program);
        if (!File.Exists(Path.Combine(AppContext.BaseDirectory, "primacy.dll")))
            return [path];
        // The runtime is in shared/Microsoft.NETCore.App/VERSION, beside the host.
        var host = Path.GetFullPath("../../../dotnet", RuntimeEnvironment.GetRuntimeDirectory());
        return [host, $"{path}.dll"];
    }

    /// <summary>The runtime of the .NET tool creates this file, and would only remove it when it exits.</summary>
    static void RemoveDiagnosticSocket()
    {
        try
        {
            foreach (var file in Directory.GetFiles(Path.GetTempPath(), $"dotnet-diagnostic-{Environment.ProcessId}-*"))
                File.Delete(file);
        }
        catch (Exception fault) when (fault is IOException or UnauthorizedAccessException)
        {
            // The lab works regardless.
        }
    }

    /// <summary>No option before a command has a value, so the first other word is the command.</summary>
    static bool IsLabCommand(IEnumerable<string> words) =>
        words.FirstOrDefault(word => !word.StartsWith('-')) == CommandName;

    [LibraryImport("libc", EntryPoint = "execv", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static partial int Execute(string path, string?[] arguments);
}
