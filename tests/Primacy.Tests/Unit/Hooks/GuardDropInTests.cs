using Primacy.Hooks;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Hooks;

/// <summary>The checks before the guard is added to a unit of systemd.</summary>
public sealed class GuardDropInTests
{
    [Theory]
    [InlineData("/etc/a\nExecStartPre=/bin/true\n/guard", "postgres", "orders")]
    [InlineData("/etc/a\r/guard", "postgres", "orders")]
    [InlineData("/etc/guard", "post\ngres", "orders")]
    [InlineData("/etc/guard", "postgres", "postgresql@15-a\nb")]
    public void PlanWrite_ValueWithALineBreak_IsRefused(string script, string user, string unit)
    {
        var member = new ManagedMember(HaManagers.Repmgr, null!, "/srv/data", new(user), null);

        var refusal = Assert.Throws<HookException>(() => new GuardDropIn(member, script).PlanWrite(unit));

        Assert.Contains("has a line break", refusal.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("db", "db.service", "ExecStart=/bin/pg_ctl start \\\n -D /srv/orders/", true)]
    [InlineData("db", "db.service.d/own.conf", "Environment=\"PGDATA=/srv/orders\"", true)]
    [InlineData("db", "db.service", "EnvironmentFile=-HERE/script", true)]
    [InlineData("db", "db.service", "ExecStart=HERE/script start", true)]
    [InlineData("db@orders", "db@.service", "ExecStart=/bin/postgres -D /srv/%i", true)]
    [InlineData("db@stock", "db@.service", "ExecStart=/bin/postgres -D /srv/%i", false)]
    [InlineData("db", "db.service", "ExecStart=/bin/postgres -D /srv/orders2", false)]
    [InlineData("db", "db.service", "# ExecStart=/bin/postgres -D /srv/orders", false)]
    [InlineData("db", "db.service.d/primacy-guard.conf", "ExecStartPre=HERE/script", false)]
    [InlineData("db", "other.service", "Environment=PGDATA=/srv/orders", false)]
    public void NamesAny_OfAUnit_FindsOnlyThisServer(string unit, string file, string setting, bool expected)
    {
        using var units = new TemporaryDirectory();
        Directory.CreateDirectory(units["db.service.d"]);
        File.WriteAllText(units["script"], "PGDATA=/srv/orders\n");
        File.WriteAllText(units[file], $"[Service]\n{setting.Replace("HERE", units.Path, StringComparison.Ordinal)}\n");

        Assert.Equal(expected, new UnitFiles([units.Path]).NamesAny(unit, ["/srv/orders"]));
    }
}
