using Primacy.Configuration.Yaml;
using Primacy.Monitoring;
using Primacy.Repair;

namespace Primacy.Configuration.Setup;

/// <summary>
/// The configuration with the changes of <c>primacy init</c>, before it is written. A change that cannot be made
/// throws a <see cref="SetupException"/> that says what to edit.
/// </summary>
internal sealed class SetupDraft
{
    readonly string _path;
    readonly ProcessEnvironment _environment;

    public SetupDraft(string path, string text, ProcessEnvironment environment)
    {
        _path = path;
        // These variables have the superuser's password, which Primacy's roles must not get.
        _environment = environment with
        {
            ReadVariable = name => name is "PGPASSWORD" or "PGSERVICE" ? null : environment.ReadVariable(name),
        };
        (Text, Options) = (text, Read(text));
    }

    public string Text { get; private set; }

    public WatchOptions Options { get; private set; }

    /// <summary>A sentence for each edit.</summary>
    public List<string> Changes { get; } = [];

    /// <summary>True if a setting has changed that a reload does not apply.</summary>
    public bool NeedsRestart { get; private set; }

    public ClusterOptions this[string cluster] => Options.Clusters.First(one => one.Name == cluster);

    public void AddCluster(ClusterSurvey survey, SetupChoices choices) =>
        Edit(
            ConfigurationText.AddCluster(Text, SetupTemplate.ForCluster(survey, choices)),
            $"Add the cluster {choices.Name} to the list 'clusters'"
        );

    public void AddMembers(string cluster, ClusterSurvey survey, SurveyedServer[] members)
    {
        string[] entries = [.. members.Select(one => SetupTemplate.EntryOf(survey, one))];
        Edit(InstanceList.Add(Text, cluster, entries), $"Add {string.Join(", ", entries)} to the members of {cluster}");
    }

    /// <summary>Changes the settings that differ from the choices.</summary>
    public void Apply(SetupChoices choices)
    {
        var (name, webhook, mode, readsRows, sequences, address) = choices;
        if (webhook is not null && !Text.Contains(webhook.OriginalString, StringComparison.Ordinal))
            throw new SetupException($"{_path} exists: add the URL to its 'receivers', and leave out --webhook");
        var before = this[name].Repair;
        if (mode is not null && Enum.Parse<RepairMode>(mode, ignoreCase: true) != before)
        {
            Set(name, "repair", "mode", mode);
            readsRows ??= mode is "propose" ? null : mode is "protect";
            if (before is RepairMode.Observe)
                CompleteRepair(name, choosesGap: sequences is null);
        }
        if (sequences is not null)
            SetSequences(name, sequences);
        if (readsRows is false && this[name].Repair is RepairMode.Protect)
            throw new SetupException("--rows must be yes in the mode protect");
        if (readsRows is { } wanted && wanted != Options.Splits.PolicyOf(this[name]).ReadsRows)
            SetRows(name, wanted);
        if (address is not null)
            SetAddress(name, address);
    }

    /// <summary>Adds what a new file has, unless the file has its own value.</summary>
    void CompleteRepair(string cluster, bool choosesGap)
    {
        const string Gap = "sequenceGap";
        if (this[cluster].RepairLogin is null)
        {
            Set(cluster, "repair", "user", SetupTemplate.RepairRole);
            Set(cluster, "repair", "passwordFile", SetupTemplate.RepairPasswordOf(cluster));
        }
        var gap =
            ConfigurationText.Find(Text, cluster, "repair", Gap)
            ?? ConfigurationText.Find(Text, null, "defaults", "repair", Gap);
        if (choosesGap && gap is null && this[cluster].RepairOptions.MovesSequences)
            Set(cluster, "repair", Gap, "auto");
    }

    void SetSequences(string cluster, string choice)
    {
        var options = this[cluster].RepairOptions;
        if (options.MovesSequences != (choice is not "no"))
            Set(cluster, "repair", "moveSequences", choice is "no" ? "false" : "true");
        if (options.SequenceGap > 0 != (choice is "gap"))
            Set(cluster, "repair", "sequenceGap", choice is "gap" ? "auto" : "0");
    }

    /// <summary>The setting is for all clusters, and the others must keep what they save.</summary>
    void SetRows(string cluster, bool readsRows)
    {
        const string Key = "exportRows";
        var isDefault = readsRows == (this[cluster].Repair is not RepairMode.Observe);
        var splits = Options.Splits with { ExportsRows = isDefault ? null : readsRows };
        var (value, opposite) = readsRows ? ("true", "no") : ("false", "yes");
        var step = isDefault ? $"Remove '{Key}' under 'splits'" : $"Set '{Key}: {value}' under 'splits'";
        var affected = Options
            .Clusters.Where(one => one.Name != cluster)
            .Append(Options.Discovered?.Template)
            .Any(one => one is not null && splits.PolicyOf(one) != Options.Splits.PolicyOf(one));
        if (affected)
            throw new SetupException(
                $"'{Key}' also decides whether the rows of other clusters are saved. {step} in {_path} for all of "
                    + (this[cluster].Repair is RepairMode.Protect ? "them" : $"them, or use --rows {opposite}")
            );
        Edit(
            isDefault
                ? ConfigurationText.Remove(Text, "splits", Key)
                : ConfigurationText.Set(Text, null, "splits", Key, value),
            step
        );
        NeedsRestart = true;
    }

    void SetAddress(string cluster, string address)
    {
        const string Key = "writeAddresses";
        if (ConfigurationText.Find(Text, cluster, Key) is not { } listed)
            Set(cluster, null, Key, $"[{SetupTemplate.Quote(address)}]");
        else if (listed.ToJson()?.ToJsonString().Contains($"\"{address}\"", StringComparison.Ordinal) is not true)
            throw new SetupException($"add {address} to '{Key}' of {cluster} in {_path}, or leave out --address");
    }

    void Set(string cluster, string? section, string key, string value) =>
        Edit(
            ConfigurationText.Set(Text, cluster, section, key, value),
            $"Set '{key}: {value}' {(section is null ? "" : $"under '{section}' ")}for {cluster}"
        );

    void Edit(string? changed, string step)
    {
        Text = changed ?? throw new SetupException($"cannot edit the file. {step} in {_path}, and run this again");
        Options = Read(Text);
        Changes.Add($"{step} in {_path}.");
    }

    WatchOptions Read(string text)
    {
        var problems = new Problems();
        using var reader = new StringReader(text);
        var file = new ConfigurationFileReader(_path, _environment, problems).Read(reader);
        return file is not null && problems.Errors.Count == 0
            ? file.Options
            : throw new SetupException($"the changed file would be invalid: {string.Join("; ", problems.Errors)}");
    }
}
