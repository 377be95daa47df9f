using System.Net.Security;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using MailKit.Net.Smtp;
using MimeKit;
using Primacy.Files;
using Primacy.Incidents;
using Primacy.Notifications.Messages;

namespace Primacy.Notifications.Email;

/// <summary>
/// Builds the e-mail of a notification. All mails of an incident form one thread, and a mail that is sent twice keeps
/// its Message-ID, so that mail systems drop the duplicate.
/// </summary>
internal static class EmailMessage
{
    /// <summary>
    /// Mail servers refuse long headers, so that only the threads of the worst incidents are referenced.
    /// </summary>
    const int ThreadsMax = 20;

    public static MimeMessage Of(DeliveryGroup group, EmailOptions options, NotifierContext context)
    {
        var message = IncidentMessage.Of(group, context);
        var mail = new MimeMessage
        {
            Subject = message.Title,
            Date = context.Time.GetUtcNow(),
            Body = new TextPart("plain") { Text = message.Text },
        };
        mail.From.Add(MailboxAddress.Parse(options.From));
        mail.To.AddRange(options.To.Select(MailboxAddress.Parse));
        mail.Headers.Add(HeaderId.AutoSubmitted, "auto-generated");
        foreach (var delivery in group.Deliveries)
            mail.Headers.Add("X-Primacy-Incident", delivery.Event.Incident.Key);
        var threads = group.Deliveries.Select(delivery => Id(delivery.Event.Incident.Key)).ToArray();
        mail.MessageId = IdOf(group, threads, context);
        if (mail.MessageId != threads[0])
        {
            mail.InReplyTo = threads[0];
            mail.References.AddRange(threads.Take(ThreadsMax));
        }
        return mail;
    }

    static string IdOf(DeliveryGroup group, string[] threads, NotifierContext context)
    {
        var each = group.Deliveries.Zip(threads, (delivery, first) => IdOf(delivery, first, context)).ToArray();
        return each is [var one] ? one : Id(string.Join(' ', each));
    }

    /// <summary>Returns the Message-ID for one incident; each repeated notification has its own.</summary>
    static string IdOf(Delivery delivery, string first, NotifierContext context) =>
        delivery switch
        {
            { IsRepeat: true } => Id($"{first} {context.Time.GetUtcNow():o}"),
            { Event.Kind: IncidentEventKind.Fired } => first,
            _ => Id($"{first} {delivery.Event.Kind} {delivery.Event.At:o}"),
        };

    static string Id(string text)
    {
        var hash = SHA256.HashData(Encoding.UTF8.GetBytes(text));
        return $"{Convert.ToHexStringLower(hash.AsSpan(0, 16))}@primacy";
    }
}

/// <summary>
/// An SMTP session that continues when the server refuses one of several recipients, where the library would abort the
/// mail for all of them.
/// </summary>
internal sealed class SmtpSession : SmtpClient
{
    public SmtpSession(string? trustedRoots)
    {
        CheckCertificateRevocation = false;
        if (trustedRoots is not null)
            ServerCertificateValidationCallback = (_, certificate, chain, errors) =>
                IsTrusted(certificate, chain, errors, trustedRoots);
    }

    public List<(string Address, SmtpResponse Response)> Refusals { get; } = [];

    protected override void OnRecipientNotAccepted(
        MimeMessage message,
        MailboxAddress mailbox,
        SmtpResponse response
    ) => Refusals.Add((mailbox.Address, response));

    static bool IsTrusted(X509Certificate? certificate, X509Chain? chain, SslPolicyErrors errors, string roots)
    {
        if (certificate is null || chain is null || (errors & ~SslPolicyErrors.RemoteCertificateChainErrors) != 0)
            return false;
        using var ownChain = new X509Chain();
        ownChain.ChainPolicy = CertificateFiles.TrustOnly(roots);
        foreach (var element in chain.ChainElements.Skip(1))
            ownChain.ChainPolicy.ExtraStore.Add(element.Certificate);
        using var server = new X509Certificate2(certificate);
        return ownChain.Build(server);
    }
}
