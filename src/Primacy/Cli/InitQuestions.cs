using System.CommandLine;
using Primacy.Configuration.Libpq;
using Primacy.Configuration.Setup;
using Primacy.Notifications.Http;
using Primacy.Postgres;

namespace Primacy.Cli;

/// <summary>The choices of <c>primacy init</c>, from its options or from the user's answers.</summary>
internal sealed class InitQuestions(CommandCall call)
{
    static readonly Option<bool> Yes = new("--yes", "-y") { Description = "Ask nothing, and use the defaults." };
    static readonly Option<string?> Webhook = Text("--webhook", "URL", "Send alerts to this webhook or to Slack.");
    static readonly Option<string?> Repair = Text("--repair", "MODE", "Select observe, propose (default) or protect.");
    static readonly Option<string?> Rows = Text(
        "--rows",
        "yes|no",
        "Let Primacy read all tables, to save lost rows. Default: yes, but no in the mode observe."
    );
    static readonly Option<string?> Sequences = Text(
        "--sequences",
        "WHEN",
        "Move sequences ahead: gap (default), repair or no."
    );
    static readonly Option<string?> Address = Text("--address", "HOST:PORT", "Check this address of the application.");

    const string ModeQuestion = """
        What should Primacy do when it finds a second primary?
          propose  alert, and stop the writes on a second primary when you approve (default)
          observe  only alert, with a role that can read no rows
          protect  alert, and stop those writes automatically if it is clear which primary is wrong
        Your choice
        """;

    const string SequenceQuestion = """
        A new primary may give new rows the same IDs that lost rows have. Those lost rows get other IDs
        when you recover them. To avoid that, Primacy can make sequences skip numbers. When should it?
          gap      after every failover: most lost rows keep their IDs, but the numbers jump (default)
          repair   only after it has stopped a second primary
          no       never
        Your choice
        """;

    const string AddressQuestion =
        "At which address does your application write? Enter HOST:PORT of its proxy, pooler or virtual address, so "
        + "that Primacy can page you when writes fail there.";

    const string WebhookQuestion =
        "Where should alerts go? Enter the URL of a webhook, or of Slack. With --apply, it gets a critical test alert, "
        + "which may page.";

    const string RowsQuestion = "May Primacy read all tables? It needs that to save lost rows.";

    public static Option[] Options => [Yes, Webhook, Repair, Rows, Sequences, Address];

    bool UsesDefaults => call.GetValue(Yes) || call.IsJson;

    bool MayAsk => call.Services.ReadLine is not null && !UsesDefaults;

    public static Option<string?> Text(string name, string value, string description) =>
        new(name) { HelpName = value, Description = description };

    /// <summary>Returns all choices for a new cluster. Only a new file gets a receiver.</summary>
    public async Task<SetupChoices> ChooseAllAsync(string name, bool isNewFile)
    {
        var webhook = isNewFile
            ? await ChooseAsync(Webhook, WebhookQuestion, "none", "URL")
            : Read(Webhook, "none", "URL");
        var mode = await ChooseAsync(Repair, ModeQuestion, "propose", "observe", "protect");
        string[] answers = mode switch
        {
            "protect" => ["yes"],
            "observe" => ["no", "yes"],
            _ => ["yes", "no"],
        };
        var rows = await ChooseAsync(Rows, RowsQuestion, answers);
        var sequences = await ChooseSequencesAsync(mode);
        var address = IsScripted(Address) ? "none" : await ChooseAsync(Address, AddressQuestion, "none", "HOST:PORT");
        return new(
            name,
            HttpUrl.Parse(webhook ?? ""),
            mode,
            rows is "yes",
            sequences,
            address is "none" ? null : address
        );
    }

    /// <summary>Returns only the choices that the options make, for a cluster that the file has.</summary>
    public SetupChoices ReadOptions(string name) =>
        new(
            name,
            HttpUrl.Parse(Read(Webhook, "none", "URL") ?? ""),
            Read(Repair, "propose", "observe", "protect"),
            Read(Rows, "yes", "no") is { } rows ? rows is "yes" : null,
            Read(Sequences, "gap", "repair", "no"),
            Read(Address, "none", "HOST:PORT") is { } address and not "none" ? address : null
        );

    /// <summary>Checks for a script that sets the first options, which works without a later one.</summary>
    bool IsScripted(Option<string?> later) =>
        call.GetValue(later) is null && (!MayAsk || call.GetValue(Rows) is not null);

    /// <summary>
    /// The mode observe moves no sequence, so there the answer only applies after a change of the mode.
    /// </summary>
    async Task<string> ChooseSequencesAsync(string mode) =>
        IsScripted(Sequences) || (mode is "observe" && call.GetValue(Sequences) is null)
            ? "gap"
            : await ChooseAsync(Sequences, SequenceQuestion, "gap", "repair", "no");

    /// <summary>Returns the value of an option, or else the answer. The first choice is the default.</summary>
    async Task<string> ChooseAsync(Option<string?> option, string question, params string[] choices)
    {
        if ((Read(option, choices) ?? (UsesDefaults ? choices[0] : null)) is { } given)
            return given;
        while (await AskAsync($"{question} [{string.Join('/', choices)}]") is { } answer)
        {
            if (Select(answer, choices) is { } chosen)
                return chosen;
        }
        throw new SetupException($"without a terminal, set {option.Name} or use the defaults with --yes");
    }

    string? Read(Option<string?> option, params string[] choices) =>
        call.GetValue(option) is { } given
            ? Select(given, choices)
                ?? throw new SetupException($"{option.Name} must be {string.Join(" or ", choices)}")
            : null;

    static string? Select(string answer, string[] choices) =>
        answer is "" ? choices[0]
        : choices.Any(one => Matches(answer, one)) ? answer
        : null;

    static bool Matches(string answer, string choice) =>
        choice switch
        {
            "URL" => HttpUrl.Parse(answer) is not null,
            "HOST:PORT" => ServerAddressReader.IsAddress(answer),
            _ => answer == choice,
        };

    public async Task<string?> AskPasswordAsync(ConnectionSettings login)
    {
        if (!MayAsk || !(await SurveyedServer.ReadAsync(login, call.Cancellation)).LacksPassword)
            return null;
        return await new Prompt(call).AskPasswordAsync(login.User);
    }

    /// <summary>Returns null if no one can be asked.</summary>
    public async Task<string?> AskAsync(string question) => MayAsk ? await new Prompt(call).AskAsync(question) : null;
}
