using Primacy.Configuration;

namespace Primacy.Tests.Configuration;

/// <summary>A fake environment: no files, the user "me", and only the given variables.</summary>
static class TestEnvironment
{
    internal static ProcessEnvironment Nothing { get; } = With();

    internal static ProcessEnvironment With(params (string Name, string Value)[] variables) =>
        new()
        {
            ReadVariable = name => variables.FirstOrDefault(v => v.Name == name).Value,
            FileExists = _ => false,
            DirectoryExists = _ => true,
            UserName = "me",
            IsRoot = false,
            HomeDirectory = "/home/me",
            CurrentDirectory = "/work",
            HasOpenSsl = () => true,
        };

    internal static ProcessEnvironment WithFiles(this ProcessEnvironment environment, params string[] files) =>
        environment with
        {
            FileExists = files.Contains,
        };
}
