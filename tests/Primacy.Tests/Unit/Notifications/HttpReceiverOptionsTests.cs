using Primacy.Configuration;
using Primacy.Configuration.Yaml;
using Primacy.Tests.Configuration;
using Xunit;

namespace Primacy.Tests.Notifications;

/// <summary>Errors in the settings of <c>http</c> receivers, which are found when the file is read.</summary>
public sealed class HttpReceiverOptionsTests
{
    [Theory]
    [InlineData(
        "body: { a: \"{clustr}\" }",
        "'body' contains the unknown placeholder {clustr}. Known placeholders: cluster"
    )]
    [InlineData("body: '{\"a\": }'", "'body' is not valid JSON: ")]
    [InlineData("body: ok, headers: { X-A: \"{title}\" }", "the header 'X-A' contains the unknown placeholder {title}")]
    [InlineData("body: ok, headers: { Content-Length: 5 }", "'Content-Length' is not a header that can be set")]
    [InlineData("body: ok, method: GET", "'method' must be one of POST, PUT, PATCH, got 'GET'")]
    [InlineData("method: PUT", "'body' is required")]
    public void Invalid_setting_is_reported(string settings, string error)
    {
        var problems = new Problems();
        new ConfigurationFileReader("primacy.yaml", TestEnvironment.Nothing, problems).Read(
            new StringReader(
                $$"""
                receivers: [{ name: r, http: { url: "http://a/", {{settings}} } }]
                clusters: [{ name: a, host: a1 }]
                """
            )
        );

        Assert.StartsWith(error, Assert.Single(problems.Errors).Message, StringComparison.Ordinal);
    }
}
