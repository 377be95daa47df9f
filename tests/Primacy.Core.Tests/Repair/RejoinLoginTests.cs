using Primacy.Analysis;
using Primacy.Topology;
using Xunit;

namespace Primacy.Repair;

/// <summary>The connection string of the advised rejoin.</summary>
public sealed class RejoinLoginTests
{
    static readonly Instance Primary = new(new("b"), "b", 5432)
    {
        Security = ["sslmode=verify-full", "sslrootcert=/watcher/ca.crt", "channel_binding=require"],
    };

    [Fact]
    public void Advice_has_the_checks_of_the_cluster() =>
        Assert.Contains(
            "'host=b port=5432 user=postgres sslmode=verify-full sslrootcert=/watcher/ca.crt channel_binding=require'",
            Advise(),
            StringComparison.Ordinal
        );

    [Fact]
    public void Advice_has_the_login_and_paths_of_repmgrs_record_and_the_stricter_mode() =>
        Assert.Contains(
            @"user=ha dbname='\''ha data'\'' sslmode=verify-full sslrootcert=/member/ca.crt channel_binding=require'",
            Advise("user=ha", "dbname='ha data'", "sslmode=require", "sslrootcert=/member/ca.crt"),
            StringComparison.Ordinal
        );

    static string Advise(params string[] recorded)
    {
        var entry = new ReportedMember("a", "a", 5432, ServerRole.Primary, "") { Login = [.. recorded] };
        var report = new ManagerReport
        {
            Manager = "repmgr",
            Source = "b",
            At = SplitCluster.Noon,
            Members = [entry],
        };
        var view = new SplitCluster { Claims = recorded is [] ? [] : [report] }.View;
        return PlatformAdvice.Rejoin(view.Platform, new("a"), Primary, RejoinLogin.Of(view, new("a"), Primary));
    }
}
