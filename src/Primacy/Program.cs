using Primacy.Cli;
using Primacy.Hosting;

args = CommandLine.Normalize(args);
if (LabProgram.Handles(args))
    return LabProgram.Run(args, Console.Error);

// Before everything else: until SIGHUP is handled, it ends the process.
using var reload = args is ["watch", ..] ? new ReloadSignal() : null;
using var memory = args is ["watch", ..] ? new MemoryRelease() : null;
return await CommandLine.RunAsync(CommandLine.Create(CliServices.Create(reload)), args, Console.Out, Console.Error);
