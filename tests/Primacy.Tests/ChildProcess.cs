using System.Diagnostics;
using System.Runtime.CompilerServices;

namespace Primacy.Tests;

/// <summary>
/// Runs a part of a test in a separate process that can be killed. The process is this test program, which an
/// environment variable makes run that part instead of tests.
/// </summary>
static class ChildProcess
{
    const string Variable = "PRIMACY_TEST_CHILD";

    public static Process Start(string part, string argument, params ReadOnlySpan<string> prefix)
    {
        string[] command = [.. prefix, Path.Combine(AppContext.BaseDirectory, "Primacy.Tests"), argument];
        var start = new ProcessStartInfo(command[0], command[1..])
        {
            RedirectStandardOutput = true,
            RedirectStandardError = true,
            Environment = { [Variable] = part },
        };
        return Process.Start(start)!;
    }

    /// <summary>
    /// Runs a part that needs several threads, which are blocked until this module is initialized. The program finds no
    /// tests and ends its main method; the process waits for the part.
    /// </summary>
    static void RunInBackground(Action part)
    {
        var work = new Thread(() => part());
        work.Start();
        AppDomain.CurrentDomain.ProcessExit += (_, _) => work.Join();
    }

    [ModuleInitializer]
    internal static void RunRequestedPart()
    {
        var argument = Environment.GetCommandLineArgs()[^1];
        switch (Environment.GetEnvironmentVariable(Variable))
        {
            case nameof(Primacy.Tests.Storage.JournalWriterProcess):
                Primacy.Tests.Storage.JournalWriterProcess.Run(argument);
                Environment.Exit(0);
                break;
            case nameof(Primacy.Tests.Storage.DiskReserveProcess):
                Primacy.Tests.Storage.DiskReserveProcess.Run(argument);
                Environment.Exit(0);
                break;
            case nameof(Primacy.Tests.Storage.FullDiskProcess):
                Primacy.Tests.Storage.FullDiskProcess.Run(argument);
                Environment.Exit(0);
                break;
            case nameof(Primacy.Tests.Saving.BranchRecorderProcess):
                Primacy.Tests.Saving.BranchRecorderProcess.Run(argument);
                Environment.Exit(0);
                break;
            case nameof(Primacy.Tests.Hosting.OpenFilesProcess):
                RunInBackground(Primacy.Tests.Hosting.OpenFilesProcess.Run);
                break;
            case nameof(Primacy.Tests.Repair.RepairProcess):
                RunInBackground(() => Primacy.Tests.Repair.RepairProcess.Run(argument));
                break;
        }
    }
}
