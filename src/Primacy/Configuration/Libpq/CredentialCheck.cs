using System.Security.Cryptography;
using System.Text;
using Primacy.Files;
using Primacy.Postgres;

namespace Primacy.Configuration.Libpq;

/// <summary>Reports problems of passwords and certificates that would otherwise appear at the first login.</summary>
internal sealed class CredentialCheck(ConnectionSettings settings, ConnectionLayers layers, Problems problems)
{
    public void Run()
    {
        if (layers.Password() is ({ Value.Length: > 0 } password, _))
            CheckInlinePassword(password);
        else if (layers.Password().File is { } file)
            CheckPasswordFile(file);
        else
            CheckPassFile(settings.PassFile ?? Path.Combine(layers.Environment.HomeDirectory, ".pgpass"));
        if (settings.SslRootCert is { } root and not "system" && problems.IsUnchecked($"sslrootcert {root}"))
            CheckCertificate("sslrootcert", root, () => CertificateFiles.Read(root));
        if (settings.SslCrl is { } lists && problems.IsUnchecked($"sslcrl {lists}"))
            CheckCertificate("sslcrl", lists, () => RevocationList.Read(settings));
        var (own, key, secret) = (settings.SslCert, settings.SslKey, settings.SslPassword);
        if (own is not null && problems.IsUnchecked($"sslcert {own} {key} {secret}"))
            CheckCertificate("sslcert", own, () => CertificateFiles.ReadWithKey(own, key, secret));
    }

    void CheckInlinePassword(Setting password)
    {
        CheckPassword(password);
        if (password is { At.Line: not null, Value: ['$', '{', .., '}'] })
            problems.Warn(password.At, "variables are not expanded, so this is the password itself: use passwordFile");
        if (password.At is not { Line: not null, Source: var file })
            return;
        var path = Path.GetFullPath(file, layers.Environment.CurrentDirectory);
        FilePermissions.WarnIfWorldReadable(file, path, "a password", problems, "passwordFile");
    }

    void CheckPassword(Setting password)
    {
        // In files, their readers report it.
        if (password.At.Line is null && TextFile.IndexOfUndecoded(password.Value) >= 0)
            problems.Add(password.At, "the password is not UTF-8");
        else if (!Ascii.IsValid(password.Value) && !UnicodeNormalization.IsAvailable)
            problems.Warn(
                password.At,
                "the password is not ASCII and may be rejected: install libunistring to normalize it"
            );
    }

    /// <summary>The file may be created later, since it is read for each connection, so this is not an error.</summary>
    void CheckPasswordFile(Setting file)
    {
        try
        {
            var password = CredentialFiles.ReadPassword(file.Value);
            CheckPassword(file with { Value = password });
            if (password != password.Trim() || password.Contains('\n'))
                problems.Warn(file.At, $"spaces or further lines in {file.Value} count as part of the password");
        }
        catch (ConnectionFailureException fault)
        {
            problems.Warn(file.At, fault.Message);
        }
    }

    void CheckPassFile(string path)
    {
        if (!layers.Environment.FileExists(path) || !problems.IsUnchecked($"passfile {path}"))
            return;
        try
        {
            foreach (var (index, line) in InputFile.ReadAllLines(path).Index())
            {
                var at = new SourceLocation(path, index + 1, 1);
                if (PassFile.FindMistake(line) is { } mistake)
                    problems.Warn(at, mistake);
                else if (line is not ['#', ..])
                    CheckPassword(new Setting(line, at));
            }
            FilePermissions.WarnIfWorldReadable(path, path, "a password", problems);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            problems.Warn(new SourceLocation(path), $"cannot read the file: {FilePermissions.DescribeError(e)}");
        }
    }

    void CheckCertificate(string keyword, string path, Action load)
    {
        try
        {
            if (File.Exists(path))
                load();
        }
        catch (Exception e) when (e is CryptographicException or IOException or UnauthorizedAccessException)
        {
            var at = layers.Find(keyword)?.At ?? new SourceLocation(keyword);
            // The service may run as another user than this check, and these modes also connect without TLS.
            if (e is UnauthorizedAccessException || settings.SslMode is SslMode.Allow or SslMode.Prefer)
                problems.Warn(at, e.Message);
            else
                problems.Add(at, e.Message);
        }
    }
}
