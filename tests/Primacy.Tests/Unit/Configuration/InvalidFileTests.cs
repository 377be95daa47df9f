using Primacy.Configuration;
using Primacy.Configuration.Yaml;
using Xunit;

namespace Primacy.Tests.Configuration;

/// <summary>Configuration files with typical mistakes: all errors are reported with line and column.</summary>
public sealed class InvalidFileTests
{
    [Theory]
    [MemberData(nameof(Files))]
    public void Read_InvalidFile_ReportsAllErrorsWithPosition(string name)
    {
        var yaml = File.ReadAllText(Path.Combine(Folder, name + ".yaml"));
        var problems = new Problems();

        new ConfigurationFileReader("primacy.yaml", TestEnvironment.Nothing, problems).Read(new StringReader(yaml));

        Assert.NotEmpty(problems.Errors);
        Golden.Verify($"bad-file-{name}", string.Join('\n', problems.Errors));
    }

    public static TheoryData<string> Files() =>
        [.. Directory.GetFiles(Folder, "*.yaml").Select(Path.GetFileNameWithoutExtension).OfType<string>().Order()];

    static string Folder { get; } = Golden.Beside("Unit/Configuration", "BadFiles");
}
