using System.Reflection;

namespace Primacy;

/// <summary>The version of Primacy.</summary>
internal static class ProgramVersion
{
    /// <summary>The version with the commit hash, which the build appends after a plus sign.</summary>
    public static string Full { get; } =
        typeof(ProgramVersion)
            .Assembly.GetCustomAttribute<AssemblyInformationalVersionAttribute>()!
            .InformationalVersion;

    public static string Number => Full.Split('+')[0];
}
