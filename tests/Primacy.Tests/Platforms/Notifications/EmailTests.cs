using MimeKit;
using Primacy.Incidents;
using Primacy.Notifications;
using Primacy.Notifications.Email;
using Primacy.Tests.Storage;
using Xunit;

namespace Primacy.Tests.Notifications;

/// <summary>Tests with a real mail server.</summary>
public sealed class EmailTests : IAsyncLifetime
{
    readonly TemporaryDirectory _directory = new();
    readonly NotifierContext _context = new("duty", new Uri("https://primacy.example/"), TimeProvider.System);

    public ValueTask InitializeAsync()
    {
        MailServer.Need();
        return default;
    }

    public ValueTask DisposeAsync()
    {
        _directory.Dispose();
        return default;
    }

    [Theory]
    [InlineData("startTls", nameof(SmtpSecurity.StartTls))]
    [InlineData("implicit", nameof(SmtpSecurity.Implicit))]
    public async Task Mail_is_sent_over_TLS_with_login_and_arrives_unchanged(string tls, string security)
    {
        using var server = await MailServer.StartAsync(tls);
        var firing = TestIncidents.Firing("orders");
        var incident = firing with
        {
            Verdict = firing.Verdict with { Situation = null, Summary = ".Prüfung → " + new string('x', 990) },
        };

        Assert.Equal(
            DeliveryOutcome.Accepted,
            await SendAsync(Options(server, security), TestIncidents.FiredEvent(incident))
        );
        var mail = Assert.Single(server.Mails);
        Assert.Equal("[FIRING] orders: Two primaries. Keep db2:5432.", mail.Subject);
        Assert.StartsWith(".Prüfung → xxx", mail.TextBody, StringComparison.Ordinal);
        Assert.Contains("https://primacy.example/clusters/orders", mail.TextBody, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Mails_of_an_incident_form_one_thread()
    {
        using var server = await MailServer.StartAsync("startTls");
        var options = Options(server);
        var firing = TestIncidents.Firing("orders");
        await SendAsync(options, TestIncidents.FiredEvent(firing));
        await SendAsync(
            options,
            new IncidentEvent(IncidentEventKind.Changed, TestIncidents.Start.AddSeconds(2), firing)
        );
        await SendAsync(options, TestIncidents.ResolvedEvent(TestIncidents.Resolved(firing)));

        var mails = server.Mails.OrderBy(mail => mail.References.Count).ToArray();
        Assert.Equal(3, mails.Select(mail => mail.MessageId).Distinct().Count());
        Assert.All(mails.Skip(1), mail => Assert.Equal(mails[0].MessageId, mail.InReplyTo));
        Assert.Contains(mails, mail => mail.Subject!.StartsWith("[RESOLVED]", StringComparison.Ordinal));
    }

    [Fact]
    public async Task Untrusted_certificate_keeps_the_password_from_being_sent()
    {
        using var server = await MailServer.StartAsync("startTls");

        var outcome = await SendAsync(
            Options(server) with
            {
                TrustedRoots = null,
            },
            TestIncidents.FiredEvent(TestIncidents.Firing("orders"))
        );

        Assert.StartsWith("cannot be reached: TLS failed", Why(outcome), StringComparison.Ordinal);
        Assert.Empty(server.Mails);
    }

    [Fact]
    public async Task Certificate_of_another_host_is_rejected()
    {
        using var server = await MailServer.StartAsync("startTls");

        var outcome = await SendAsync(
            Options(server) with
            {
                Host = "127.0.0.1",
            },
            TestIncidents.FiredEvent(TestIncidents.Firing("orders"))
        );

        Assert.StartsWith("cannot be reached: TLS failed", Why(outcome), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Mail_server_without_STARTTLS_is_not_used()
    {
        using var server = await MailServer.StartAsync("none");

        var outcome = await SendAsync(Options(server), TestIncidents.FiredEvent(TestIncidents.Firing("orders")));

        Assert.IsType<DeliveryOutcome.Rejected>(outcome);
        Assert.Contains("STARTTLS", Why(outcome), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Wrong_password_is_rejected()
    {
        using var server = await MailServer.StartAsync("startTls");

        var outcome = await SendAsync(
            Options(server) with
            {
                Password = ReceiverSecret.Of("another-password"),
            },
            TestIncidents.FiredEvent(TestIncidents.Firing("orders"))
        );

        Assert.IsType<DeliveryOutcome.Rejected>(outcome);
        Assert.DoesNotContain("another-password", Why(outcome), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Password_file_is_read_for_each_mail()
    {
        using var server = await MailServer.StartAsync("startTls");
        var file = _directory["password"];
        var options = Options(server) with { Password = ReceiverSecret.InFile(file) };
        var missing = Why(await SendAsync(options, TestIncidents.FiredEvent(TestIncidents.Firing("orders"))));
        // The name of a missing file may be the password itself.
        Assert.Contains(_directory["…"], missing, StringComparison.Ordinal);
        Assert.DoesNotContain(file, missing, StringComparison.Ordinal);

        await File.WriteAllTextAsync(file, $"{MailServer.Password}\n", TestContext.Current.CancellationToken);
        Assert.Equal(
            DeliveryOutcome.Accepted,
            await SendAsync(options, TestIncidents.FiredEvent(TestIncidents.Firing("orders")))
        );
    }

    [Fact]
    public async Task Refused_recipient_does_not_keep_the_mail_from_others()
    {
        using var server = await MailServer.StartAsync("startTls");
        var some = Options(server) with { To = ["nobody@example.com", "duty@example.com"] };
        var none = Options(server) with { To = ["nobody@example.com", "nobody-else@example.com"] };

        var taken = await SendAsync(some, TestIncidents.FiredEvent(TestIncidents.Firing("orders")));
        Assert.Equal(
            "refused nobody@example.com: 5.1.1 no such person",
            Assert.IsType<DeliveryOutcome.Delivered>(taken).Warning
        );
        Assert.Single(server.Mails);
        var refused = await SendAsync(none, TestIncidents.FiredEvent(TestIncidents.Firing("orders")));
        Assert.IsType<DeliveryOutcome.Rejected>(refused);
        Assert.Contains("no such person", Why(refused), StringComparison.Ordinal);
    }

    async Task<DeliveryOutcome> SendAsync(EmailOptions options, IncidentEvent happened)
    {
        using var notifier = options.Open(_context);
        return await notifier.DeliverAsync(TestDeliveries.Of(happened));
    }

    static string Why(DeliveryOutcome outcome) =>
        outcome switch
        {
            DeliveryOutcome.Failed failed => failed.Reason,
            DeliveryOutcome.Rejected refused => refused.Reason,
            _ => "",
        };

    static EmailOptions Options(MailServer server, string security = nameof(SmtpSecurity.StartTls)) =>
        new()
        {
            Host = "localhost",
            Port = server.Port,
            From = "primacy@example.com",
            To = ["duty@example.com"],
            Security = Enum.Parse<SmtpSecurity>(security),
            TrustedRoots = server.Roots,
            Username = MailServer.User,
            Password = ReceiverSecret.Of(MailServer.Password),
            Timeout = TimeSpan.FromSeconds(20),
        };
}
