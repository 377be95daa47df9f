using System.CommandLine;
using System.CommandLine.Parsing;
using System.Globalization;
using System.Text.Json;
using Primacy.Analysis;
using Primacy.Repair;
using Primacy.Repair.Automation;
using Primacy.Saving.Exporting;
using Primacy.Web.Api;

namespace Primacy.Cli;

/// <summary><c>primacy plan</c> shows the repair plan for a split brain, and executes it after approval.</summary>
internal static class PlanCommand
{
    static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(500);

    /// <summary>For requests for which the service runs a configured command.</summary>
    static readonly TimeSpan CommandTimeout = TimeSpan.FromMinutes(6);

    /// <summary>On an overloaded host, the service repeats the checks of a plan with more time.</summary>
    static readonly TimeSpan PlanTimeout = TimeSpan.FromMinutes(1);

    static readonly Option<string?> Keep = new("--keep")
    {
        Description = "Keep this primary, also against the recommendation. Writes of the other primaries are lost.",
        HelpName = "NAME",
    };

    static readonly Option<string?> Execute = new("--execute")
    {
        Description = "Approve and execute the plan with this hash.",
        HelpName = "HASH",
    };

    static readonly Option<bool> Readiness = new("--readiness")
    {
        Description = "Check whether each member could be repaired if it lost a split.",
    };

    static readonly Option[] Controls = [.. RepairControl.All.Select(OptionOf)];

    /// <summary>It ends an outage, so the command of an alert works as it is, without a reason.</summary>
    static readonly Option Reopen = Controls.Single(option => option.Name == $"--{RepairControl.Reopen.Name}");

    static readonly Option<string?> Reason = new("--reason", "-m")
    {
        Description = "The reason, for the audit log. Required for every change but --reopen.",
        HelpName = "TEXT",
    };

    const string Examples = """
        primacy plan orders
            Show the steps that end the split brain of orders, the data loss and the hash, or why there is no plan.
        primacy plan orders --keep db2
            Plan to keep db2 where the evidence does not decide which primary to keep.
        primacy plan orders --execute 3f2a9c1e77d0b452 --reason 'db1 came back after the failover, INC-1234'
            Execute exactly this plan. It is rejected if the situation has changed.
        primacy plan orders --readiness
            Show in advance what a repair would lack, and how to provide it.
        primacy plan orders --veto --reason 'db2 is a restore test'
            Prevent the announced automatic repair.
        primacy plan orders --reopen
            Lift the fence of a primary. If another member has commits that it lacks, a terminal asks first.
        """;

    static readonly HelpSection Exits = new(
        "Exit codes",
        """
        0  there is a plan, or the approved repair is completed and verified
        1  the service is unreachable or rejected the request, or the command line is invalid
        2  there is no plan: nothing to repair, or the repair is blocked; with --readiness, a member is not ready
        3  the approved repair was stopped or interrupted, or its result is unknown
        """
    );

    public static Command Create(CliServices services) =>
        new CliCommand("plan", "Show or execute the repair plan for a split brain.", Examples, Exits)
        {
            Arguments = { SharedOptions.Cluster },
            Options = { Keep, Execute, Readiness, Controls, Reason, ServiceConnection.Options, SharedOptions.Output },
            Validators = { Validate },
            Action = new CommandAction(RunAsync, services),
        };

    static Task<int> RunAsync(CommandCall call)
    {
        if (call.GetValue(Execute) is { } hash)
            return ExecuteAsync(call, hash);
        if (call.GetValue(Readiness))
            return ShowReadinessAsync(call);
        if (Array.Find(Controls, option => IsGiven(call.Arguments.CommandResult, option)) is { } control)
            return control == Reopen ? ReopenAsync(call) : InstructAsync(call, control);
        return ShowAsync(call);
    }

    static Option OptionOf(RepairControl control) =>
        control.NeedsInstance
            ? new Option<string>($"--{control.Name}") { Description = control.Description, HelpName = "NAME" }
            : new Option<bool>($"--{control.Name}") { Description = control.Description, Arity = ArgumentArity.Zero };

    static bool IsGiven(CommandResult result, Option option) => result.GetResult(option) is { Implicit: false };

    static void Validate(CommandResult result)
    {
        Option[] given = [.. Controls.Prepend(Readiness).Prepend(Execute).Where(option => IsGiven(result, option))];
        var change = Array.Find(given, option => option != Readiness);
        if (given.Length > 1)
            result.AddError($"{given[0].Name} cannot be combined with {given[1].Name}");
        else if (given is [var other] && other != Execute && other != Reopen && IsGiven(result, Keep))
            result.AddError($"--keep cannot be combined with {other.Name}");
        else if (change is not null && change != Reopen && string.IsNullOrWhiteSpace(result.GetValue(Reason)))
            result.AddError($"{change.Name} requires --reason TEXT, which is recorded in the audit log");
        else if (change is null && result.GetValue(Reason) is not null)
            result.AddError("--reason requires --execute HASH");
    }

    static string PathOf(CommandCall call, string resource = "plan") =>
        $"/api/v1/clusters/{Uri.EscapeDataString(call.GetRequiredValue(SharedOptions.Cluster))}/{resource}";

    static async Task<int> ShowReadinessAsync(CommandCall call)
    {
        var request = ServiceRequest.Get(PathOf(call, "repair/readiness")) with { Timeout = CommandTimeout };
        var type = ApiJson.Readable.RepairReadinessReport;
        if (await call.Api.RequestAsync(request, type) is not { } report)
            return ExitCodes.Failed;
        call.Show(report, type, RepairReadinessOutput.Write);
        return report.Ready ? ExitCodes.Success : ExitCodes.NoPlan;
    }

    /// <summary>A script is not asked. It gets the warning with the result.</summary>
    static async Task<int> ReopenAsync(CommandCall call)
    {
        var prompt = new Prompt(call);
        if (!prompt.MayAsk)
            return await InstructAsync(call, Reopen);
        var query = call.GetValue(Keep) is { } keep ? $"?instance={Uri.EscapeDataString(keep)}" : "";
        if (
            await call.Api.GetAsync(PathOf(call, "repair/reopen") + query, ApiJson.Compact.ReopenReport)
            is not { } check
        )
            return ExitCodes.Failed;
        if (check.Warning is { } warning)
        {
            call.Screen.Paragraph(warning);
            if (!await prompt.ConfirmAsync("Lift the fence all the same?"))
                return call.Fail("the fence stays");
        }
        return await InstructAsync(call, Reopen);
    }

    static Task<int> InstructAsync(CommandCall call, Option control)
    {
        var body = new RepairControlBody
        {
            Reason = call.GetValue(Reason) ?? "none given",
            Instance = control is Option<string> instance ? call.GetValue(instance) : call.GetValue(Keep),
        };
        var path = PathOf(call, $"repair/{control.Name.TrimStart('-')}");
        var request = ServiceRequest.Send(HttpMethod.Post, path, body, ApiJson.Compact.RepairControlBody) with
        {
            Timeout = CommandTimeout,
        };
        return call.Api.ShowAsync(
            request,
            ApiJson.Readable.RepairControlReport,
            (screen, report) => screen.Line(ConsoleOutput.Sanitize(report.Effect))
        );
    }

    static async Task<int> ShowAsync(CommandCall call)
    {
        var keep = call.GetValue(Keep);
        var query = keep is null ? "" : $"?keep={Uri.EscapeDataString(keep)}";
        var request = ServiceRequest.Get(PathOf(call) + query) with { Timeout = PlanTimeout };
        if (await call.Api.RequestAsync(request, ApiJson.Compact.PlanReport) is not { } report)
            return ExitCodes.Failed;
        call.Show(report, ApiJson.Readable.PlanReport, (screen, _) => PlanOutput.Write(screen, report, keep));
        return report.Plan is null ? ExitCodes.NoPlan : ExitCodes.Success;
    }

    static async Task<int> ExecuteAsync(CommandCall call, string hash)
    {
        var body = new PlanApprovalBody
        {
            Hash = hash,
            Reason = call.GetRequiredValue(Reason)!,
            Keep = call.GetValue(Keep),
        };
        var request = ServiceRequest.Send(HttpMethod.Post, PathOf(call), body, ApiJson.Compact.PlanApprovalBody) with
        {
            Timeout = PlanTimeout,
        };
        if (await call.Api.RequestAsync(request, ApiJson.Compact.RunReport) is not { } started)
            return ExitCodes.Failed;
        var progress = new RepairRunOutput(call.IsJson ? new ConsoleOutput(TextWriter.Null) : call.Screen);
        if (await FollowAsync(call, started, progress) is not { } ended)
        {
            // The service continues the repair, whether or not this command can follow it.
            var cluster = ConsoleOutput.Sanitize(started.Cluster);
            call.Report(
                $"repair {started.Id} was started, but its result is unknown: check with 'primacy plan {cluster}'"
            );
            return ExitCodes.NotRepaired;
        }
        if (call.IsJson)
            call.Output.WriteLine(JsonSerializer.Serialize(ended, ApiJson.Readable.RunReport));
        return ended.State == "verified" ? ExitCodes.Success : ExitCodes.NotRepaired;
    }

    /// <summary>Returns the completed run; null when its result is unknown, also after an interruption.</summary>
    static async Task<RunReport?> FollowAsync(CommandCall call, RunReport run, RepairRunOutput progress)
    {
        progress.Show(run);
        try
        {
            while (run.State == "running")
            {
                await Task.Delay(PollInterval, call.Time, call.Cancellation);
                if (await call.Api.GetAsync(PathOf(call, "repair"), ApiJson.Compact.RunReport) is not { } newest)
                    return null;
                if (newest.Id != run.Id)
                {
                    call.Report("another repair has started in the meantime");
                    return null;
                }
                run = newest;
                progress.Show(run);
            }
            return run;
        }
        catch (OperationCanceledException) when (call.Cancellation.IsCancellationRequested)
        {
            return null;
        }
    }
}

/// <summary>Prints a repair plan for a terminal.</summary>
internal static class PlanOutput
{
    public static void Write(ConsoleOutput screen, PlanReport report, string? keep)
    {
        var plan = report.Plan;
        screen.Paragraph($"{report.Cluster}: {report.State.Headline}");
        screen.Paragraph(plan is null ? "There is no plan." : $"Plan: keep {plan.Keep}, stop {plan.Stop}");
        screen.Section("First", plan?.Preparation is { } preparation ? [preparation] : []);
        screen.Section(
            "Why",
            plan is null ? [.. report.Refusals.Select(one => $"{one.Code}: {one.Why}")] : [plan.Decision]
        );
        screen.Section("Data loss", plan?.Loss ?? []);
        screen.Section(
            $"Changed rows, as of {report.Divergence?.At:HH:mm:ss} UTC",
            DivergenceSummary.Describe(report.Divergence)
        );
        screen.Section("Steps", [.. (plan?.Steps ?? []).Select(DescribeStep)]);
        screen.Section("Manual steps", plan?.Remains ?? []);
        if (report.Automation is { } automation)
            screen.Section($"Automation: {automation.State}", [automation.Summary]);
        if (report.StandingOrder is { } order)
            screen.Section("Standing order", [order]);
        if (report.Run is { } run)
            screen.Section(
                $"{(run.State == "running" ? "Running" : "Last")} repair, {HumanReadable.Utc(run.StartedAt)}",
                [
                    $"approved by {run.ApprovedBy}: keep {run.Keep}, stop {run.Stop}",
                    $"{run.State}: {run.Steps.FirstOrDefault(step => step.State == "failed")?.Outcome ?? run.Outcome ?? run.Steps.LastOrDefault(step => step.State != "waiting")?.Action}",
                    .. run.Remains,
                ]
            );
        if (report.State is { Command: { } command } state && report.Refusals is [{ Code: "nothing-to-mend" }])
            screen.Next(state.Next, command);
        else if (plan is null || report.Objection is not null)
            screen.Next(
                plan is null ? string.Join(' ', report.Refusals.Select(one => one.Remedy)) : report.Objection,
                null
            );
        else
            screen.Next(
                report.Run is { State: "running" }
                    ? "A repair is already running, so take the manual steps above, if any. To replace that repair"
                    : "Approve this plan",
                $"primacy plan {ConsoleOutput.ShellQuoted(report.Cluster)}"
                    + (keep is null ? "" : $" --keep {ConsoleOutput.ShellQuoted(plan.Keep)}")
                    + $" --execute {report.Hash} --reason TEXT"
            );
    }

    static string DescribeStep(PlanStepReport step, int index) =>
        $"{index + 1}. {step.Title()}{(step.Done ? "" : $": {step.Action}")}";
}

/// <summary>Prints the progress of a repair run, each event once.</summary>
internal sealed class RepairRunOutput(ConsoleOutput screen)
{
    readonly HashSet<string> _shown = [];

    public void Show(RunReport run)
    {
        Line(run.StartedAt, $"approved by {run.ApprovedBy}: keep {run.Keep}, stop {run.Stop}");
        foreach (var (number, step) in run.Steps.Index())
        {
            var title = $"{number + 1}/{run.Steps.Count} {step.Kind}{(step.Method is null ? "" : $" ({step.Method})")}";
            if (step.BegunAt is { } begun)
                Line(begun, $"{title}: {step.Action}");
            if (step.EndedAt is { } ended)
                Line(ended, $"{title} {(step.State == "done" ? "done" : "failed")}: {step.Outcome}");
        }
        foreach (var work in run.Remains)
            Line(run.Steps[^1].BegunAt ?? run.StartedAt, $"to do: {work}");
        if (run is { EndedAt: { } end, Outcome: { } outcome })
            Line(end, $"{run.State}: {outcome}");
    }

    void Line(DateTimeOffset at, string text)
    {
        var line = ConsoleOutput.Sanitize(text);
        if (_shown.Add(line))
            screen.Line($"{at.UtcDateTime.ToString("HH:mm:ss", CultureInfo.InvariantCulture)}  {line}");
    }
}
