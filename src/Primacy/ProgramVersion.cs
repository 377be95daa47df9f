using System.Reflection;

namespace Primacy;

/// <summary>The version of Primacy.</summary>
internal static class ProgramVersion
{
    public static string Number { get; } =
        typeof(ProgramVersion)
            .Assembly.GetCustomAttribute<AssemblyInformationalVersionAttribute>()!
            .InformationalVersion;

    /// <summary>The version with the commit hash, which only a build from a git checkout has.</summary>
    public static string Full { get; } =
        EmbeddedFiles.Names.Contains("commit") ? $"{Number}+{EmbeddedFiles.ReadText("commit").Trim()}" : Number;
}
