using Primacy.Cli;
using Primacy.Lab.Cli;

// primacy passes its whole command line; 'primacy-lab up' is the same as 'primacy lab up'.
string[] arguments = LabProgram.Handles(args) ? args : [LabProgram.CommandName, .. args];
return await CommandLine.RunAsync(LabCommand.CreateRoot(), arguments, Console.Out, Console.Error);
