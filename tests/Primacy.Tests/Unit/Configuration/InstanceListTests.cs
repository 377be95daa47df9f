using Primacy.Configuration.Setup;
using Xunit;

namespace Primacy.Tests.Configuration;

public sealed class InstanceListTests
{
    /// <summary>The part between the bars is the one that is added.</summary>
    [Theory]
    [InlineData("clusters:\n- name: a\n  instances:\n  - db1  # first\n|  - NEW\n|  user: u\n")]
    [InlineData("clusters:\r\n- name: a\r\n  instances:\r\n    - host: db1\r\n      port: 1\r\n|    - NEW\r\n|")]
    [InlineData("clusters:\n- name: b\n  instances: [db9]\n- { name: a, instances: [|NEW, |db1,\n    db2] }")]
    public void Add_KeepsTheRestOfTheFile(string marked)
    {
        var parts = marked.Split('|');

        Assert.Equal(string.Concat(parts), InstanceList.Add(parts[0] + parts[2], "a", ["NEW"]));
    }

    [Theory]
    [InlineData("clusters:\n- name: a\n  connection: host=db1,db2\n")]
    [InlineData("clusters:\n- name: b\n  instances: &all\n  - db1\n- name: a\n  instances: *all\n")]
    [InlineData("clusters:\n- name: a\n  instances: &all [db1]\n")]
    [InlineData("clusters:\n- name: a\n  instances:\n  - host: db1\n\n    port: 1\n")]
    public void Add_LayoutThatItCannotExtend_ReturnsNull(string text) =>
        Assert.Null(InstanceList.Add(text, "a", ["{ host: db3 }"]));
}
