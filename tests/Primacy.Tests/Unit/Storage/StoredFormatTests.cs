using System.Reflection;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Primacy.Incidents;
using Primacy.Losses;
using Primacy.Muting;
using Primacy.Storage;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Storage;

/// <summary>The JSON of stored objects, which later and earlier releases read.</summary>
public sealed class StoredFormatTests
{
    [Theory]
    [InlineData("full", 1.0)]
    [InlineData("sparse", 0.6)]
    [InlineData("empty", 0.0)]
    public void StoredObjects_Written_KeepTheirFormatAndAreReadCompletely(string name, double share)
    {
        var samples = new Samples(share);

        var incident = StoredIncident.Write(samples.Of<Incident>());
        var view = StoredClusterView.Write(samples.Of<ClusterView>());
        var mutes = StoredMutes.Write(samples.Of<Mutes>());

        Golden.Verify($"stored-{name}", $"{incident}\n{view}\n{mutes}");
        Assert.Equal(incident, StoredIncident.Write(StoredIncident.Read(incident)));
        Assert.Equal(view, StoredClusterView.Write(StoredClusterView.Read("orders", TestIncidents.Start, view)));
        Assert.Equal(mutes, StoredMutes.Write(StoredMutes.Read(mutes)));
    }

    [Theory]
    [InlineData("fenced")]
    [InlineData("longest_pause")]
    public void Incident_WithNullAsEarlierBuildsWroteIt_IsReadAsWithoutTheProperty(string property)
    {
        var json = StoredIncident.Write(new Samples(1.0).Of<Incident>());
        var pattern = new Regex($",\"{property}\":[^,}}]+");
        Assert.Matches(pattern, json);

        var read = StoredIncident.Read(pattern.Replace(json, $",\"{property}\":null"));

        Assert.Equal(pattern.Replace(json, ""), StoredIncident.Write(read));
    }

    [Fact]
    public void Loss_StoredWithoutItsDatabases_IsReadWithNoneKnown()
    {
        var json = JsonNode.Parse(StoredIncident.Write(new Samples(1.0).Of<Incident>()))!;
        Assert.True(json["loss"]!.AsObject().Remove("readings") && json["loss"]!.AsObject().Remove("databases"));

        var read = StoredIncident.Read(json.ToJsonString());

        Assert.Empty(Assert.IsType<Loss>(read.Loss).Count.Databases);
    }

    [Theory]
    [InlineData(0, 5)]
    [InlineData(7, 7)]
    public void Estimate_OfAnEarlierRelease_GivesWayToAnExport_ButNotBelowWhatWasConfirmed(long confirmed, long commits)
    {
        var loss = new Loss(new("a"), new("b"), new(3), new(0x5000)) { Branch = new() { Split = "split" } };
        var counted = loss.Counted(11, isExact: true, to: new(0x5200)).WithCommitAt(new(0x5100));
        var stored = counted.ToStored() with { Readings = null, Estimate = new("0/5100", confirmed) };

        var read = stored.ToLoss();

        Assert.Equal(counted.Count, read.Count);
        Assert.Equal(commits, read.Counted(5, isExact: false, databases: ["shop"], to: new(0x5100)).Count.Commits);
    }

    /// <summary>Creates objects whose values depend only on the path of their property.</summary>
    /// <param name="share">The share of values that are neither null, empty nor zero.</param>
    internal sealed class Samples(double share)
    {
        readonly NullabilityInfoContext _nullability = new();

        public T Of<T>() => (T)Create(typeof(T), isOptional: false, $"{share}")!;

        object? Create(Type type, bool isOptional, string path)
        {
            var hash = SHA256.HashData(Encoding.UTF8.GetBytes(path));
            var number = hash[0] < share * 256 ? hash[1] + 1 : 0;
            if (isOptional && hash[2] >= share * 256)
                return null;
            type = Nullable.GetUnderlyingType(type) ?? type;
            return type switch
            {
                { IsEnum: true } => Enum.GetValues(type).GetValue(number % Enum.GetValues(type).Length),
                { IsPrimitive: true } => Convert.ChangeType(number, type, null),
                { IsAbstract: true } => Create(
                    type.GetNestedTypes().OrderBy(one => one.Name).ElementAt(number % 2),
                    false,
                    path
                ),
                { Name: nameof(String) } => number == 0 ? "" : $"{path.Split('/')[^1]} {number}",
                { Name: nameof(TimeSpan) } => TimeSpan.FromSeconds(number),
                { Name: nameof(TimeOnly) } => TimeOnly.MinValue.AddMinutes(number),
                { Name: nameof(DateTimeOffset) } => TestIncidents.Start.AddSeconds(number),
                { Name: "EquatableArray`1" } => CreateArray(type, number == 0 ? 0 : 1, path),
                _ => CreateObject(type, path),
            };
        }

        object? CreateArray(Type type, int count, string path)
        {
            var items = Array.CreateInstance(type.GenericTypeArguments[0], count);
            for (var i = 0; i < count; i++)
                items.SetValue(Create(type.GenericTypeArguments[0], isOptional: false, $"{path}/item"), i);
            return typeof(EquatableArray)
                .GetMethod(nameof(EquatableArray.ToEquatableArray))!
                .MakeGenericMethod(type.GenericTypeArguments)
                .Invoke(null, [items]);
        }

        object CreateObject(Type type, string path)
        {
            var constructor = type.GetConstructors().MaxBy(one => one.GetParameters().Length)!;
            var result = constructor.Invoke([
                .. from one in constructor.GetParameters()
                select Create(one.ParameterType, IsOptional(_nullability.Create(one)), $"{path}/{one.Name}"),
            ]);
            foreach (var one in type.GetProperties().Where(one => one.GetSetMethod() is not null))
                one.SetValue(
                    result,
                    Create(one.PropertyType, IsOptional(_nullability.Create(one)), $"{path}/{one.Name}")
                );
            return result;
        }

        static bool IsOptional(NullabilityInfo info) => info.WriteState is NullabilityState.Nullable;
    }
}
