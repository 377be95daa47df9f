using Primacy.Cli;
using Primacy.Web.Api;
using Xunit;

namespace Primacy.Tests.Cli;

public sealed class PlanOutputTests
{
    [Theory]
    [InlineData("orders", "db-1.example:5432", "primacy plan orders --keep db-1.example:5432 --execute")]
    [InlineData("the shop's", "[::1]:5432", @"primacy plan 'the shop'\''s' --keep '[::1]:5432' --execute")]
    public void Write_ExecuteCommand_IsQuotedForTheShell(string cluster, string keep, string line)
    {
        var output = new StringWriter();
        PlanOutput.Write(new ConsoleOutput(output), Report(cluster, keep), keep);
        Assert.Contains(line, output.ToString(), StringComparison.Ordinal);
    }

    static PlanReport Report(string cluster, string keep) =>
        new()
        {
            Cluster = cluster,
            At = DateTimeOffset.UnixEpoch,
            Mode = "propose",
            State = new("Two primaries.", null, null, null),
            Hash = "5d0c",
            Objection = null,
            Plan = new PlanContentReport
            {
                Incident = "",
                Keep = keep,
                Stop = "",
                Fork = "",
                Decision = "",
                ByPerson = true,
                Votes = [],
                Loss = [],
                LostBytes = null,
                LostCommits = null,
                LostClientCommits = null,
                Steps = [],
                Remains = [],
                Basis = [],
            },
            Refusals = [],
            Run = null,
        };
}
