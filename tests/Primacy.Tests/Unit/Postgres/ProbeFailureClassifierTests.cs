using System.Net.Sockets;
using System.Security.Authentication;
using System.Security.Cryptography;
using Primacy.Postgres;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Postgres;

public sealed class ProbeFailureClassifierTests
{
    const string TimeoutMessage = "no response within 2 s while querying";

    [Theory]
    [InlineData(
        "28000",
        "no pg_hba.conf entry for host \"10.0.0.9\", no encryption",
        nameof(ProbeFailure.Authentication)
    )]
    [InlineData("28P01", "password authentication failed for user \"primacy\"", nameof(ProbeFailure.Authentication))]
    [InlineData("3D000", "database \"orders\" does not exist", nameof(ProbeFailure.DatabaseMissing))]
    [InlineData("42501", "permission denied for function pg_current_wal_lsn", nameof(ProbeFailure.Permission))]
    [InlineData(
        "55000",
        "database \"postgres\" is not currently accepting connections",
        nameof(ProbeFailure.Permission)
    )]
    [InlineData("53300", "remaining connection slots are reserved", nameof(ProbeFailure.TooManyClients))]
    [InlineData("57P03", "the database system is starting up", nameof(ProbeFailure.StartingUp))]
    [InlineData("57P03", "the database system is in recovery mode", nameof(ProbeFailure.StartingUp))]
    [InlineData("57P03", "the database system is not yet accepting connections", nameof(ProbeFailure.StartingUp))]
    [InlineData("57P03", "the database system is shutting down", nameof(ProbeFailure.ShuttingDown))]
    [InlineData("57P01", "terminating connection due to administrator command", nameof(ProbeFailure.ShuttingDown))]
    [InlineData(
        "57P02",
        "terminating connection because of crash of another process",
        nameof(ProbeFailure.ShuttingDown)
    )]
    [InlineData(
        "57P04",
        "terminating connection because the database was dropped",
        nameof(ProbeFailure.DatabaseMissing)
    )]
    [InlineData("08P01", "invalid startup packet layout", nameof(ProbeFailure.Protocol))]
    [InlineData("42883", "function pg_control_system() does not exist", nameof(ProbeFailure.Protocol))]
    [InlineData("22023", "invalid value for parameter \"TimeZone\"", nameof(ProbeFailure.Configuration))]
    [InlineData("40001", "terminating connection due to conflict with recovery", nameof(ProbeFailure.Disconnected))]
    [InlineData("57P05", "terminating connection due to idle-session timeout", nameof(ProbeFailure.Disconnected))]
    [InlineData("55P03", "canceling statement due to lock timeout", nameof(ProbeFailure.TimedOut))]
    [InlineData("53400", "temporary file size exceeds temp_file_limit (1000kB)", nameof(ProbeFailure.Configuration))]
    [InlineData("XX000", "cache lookup failed for relation 1262", nameof(ProbeFailure.ServerError))]
    public void Classify_ServerError_KeepsMessage(string sqlState, string message, string expected)
    {
        var failure = Classify(new ServerErrorException(sqlState, message) { Routine = "PostgresMain" });

        Assert.Equal(new ProbeOutcome.Failed(Enum.Parse<ProbeFailure>(expected), message), failure);
    }

    [Fact]
    public void Classify_Aurora_SaysThatItCannotBeMonitored()
    {
        const string Message = "Function pg_last_wal_receive_lsn() is currently not supported for Aurora";

        var failure = Classify(new ServerErrorException("0A000", Message));

        Assert.Equal(ProbeFailure.Protocol, failure.Failure);
        Assert.Equal(
            $"{Message}; Amazon Aurora does not replicate by WAL, so Primacy cannot monitor it",
            failure.Detail
        );
    }

    [Theory]
    [InlineData("53100", "could not write init file", "its disk is full")]
    [InlineData("53200", "out of memory", "it is out of memory")]
    [InlineData("58P01", "could not open file \"global/1262\"", "a file of the server is missing")]
    [InlineData("XX001", "invalid page in block 0", "its data is damaged")]
    public void Classify_ServerFault_ExplainsMessage(string sqlState, string message, string explanation)
    {
        var failure = Classify(new ServerErrorException(sqlState, message));

        Assert.Equal(ProbeFailure.ServerError, failure.Failure);
        Assert.StartsWith($"{message}; {explanation}", failure.Detail, StringComparison.Ordinal);
    }

    [Fact]
    public void Classify_FullLockTable_NamesItInsteadOfTheMemory()
    {
        var error = new ServerErrorException("53200", "out of shared memory")
        {
            Hint = "You might need to increase max_locks_per_transaction.",
        };

        Assert.StartsWith("out of shared memory; its table of locks", Classify(error).Detail, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(SocketError.ConnectionRefused, nameof(ProbeFailure.Refused))]
    [InlineData(SocketError.HostUnreachable, nameof(ProbeFailure.Unreachable))]
    [InlineData(SocketError.NetworkUnreachable, nameof(ProbeFailure.Unreachable))]
    [InlineData(SocketError.AddressNotAvailable, nameof(ProbeFailure.Unreachable))]
    [InlineData(SocketError.AccessDenied, nameof(ProbeFailure.Unreachable))]
    [InlineData(SocketError.HostNotFound, nameof(ProbeFailure.NameNotFound))]
    [InlineData(SocketError.TryAgain, nameof(ProbeFailure.NameNotFound))]
    [InlineData(SocketError.NoData, nameof(ProbeFailure.NameNotFound))]
    [InlineData(SocketError.ConnectionReset, nameof(ProbeFailure.Disconnected))]
    [InlineData(SocketError.TimedOut, nameof(ProbeFailure.TimedOut))]
    public void Classify_SocketError_ReturnsInnerCause(SocketError error, string failure)
    {
        var outcome = Classify(new IOException("Failed to connect", new SocketException((int)error)));

        Assert.Equal(failure, outcome.Failure.ToString());
    }

    public static TheoryData<Exception, string> OtherExceptions { get; } =
        new()
        {
            { new OperationCanceledException(), nameof(ProbeFailure.TimedOut) },
            { new IOException("Exception while reading", new TimeoutException()), nameof(ProbeFailure.TimedOut) },
            { new ServerErrorException("57014", "canceling statement"), nameof(ProbeFailure.TimedOut) },
            {
                new IOException("Exception while reading", new EndOfStreamException()),
                nameof(ProbeFailure.Disconnected)
            },
            { new IOException("TLS", new AuthenticationException("untrusted")), nameof(ProbeFailure.Tls) },
            { new CryptographicException("the password may be incorrect"), nameof(ProbeFailure.Configuration) },
            {
                new IOException("…", new ConnectionFailureException(ProbeFailure.Configuration, "x")),
                nameof(ProbeFailure.Configuration)
            },
            { new InvalidOperationException("an unknown message"), nameof(ProbeFailure.Protocol) },
        };

    [Theory]
    [MemberData(nameof(OtherExceptions), DisableDiscoveryEnumeration = true)]
    public void Classify_OtherException_ReturnsFailure(Exception exception, string failure) =>
        Assert.Equal(failure, Classify(exception).Failure.ToString());

    [Fact]
    public void Classify_Timeout_UsesTimeoutMessage() =>
        Assert.Equal(TimeoutMessage, Classify(new OperationCanceledException()).Detail);

    [Fact]
    public void Classify_PgControlSystemDenied_ContainsGrant()
    {
        var denied = new ServerErrorException("42501", "permission denied for function pg_control_system");

        Assert.Contains(
            "GRANT EXECUTE ON FUNCTION pg_control_system()",
            Classify(denied).Detail,
            StringComparison.Ordinal
        );
    }

    [Fact]
    public void Classify_LongMultilineMessage_IsShortenedToOneLine()
    {
        var message = "first\r\n  second\n" + new string('x', 5000);

        var detail = Classify(new ServerErrorException("XX000", message)).Detail;

        Assert.StartsWith("first; second; x", detail, StringComparison.Ordinal);
        Assert.InRange(detail.Length, 1, 400);
    }

    static ProbeOutcome.Failed Classify(Exception exception) =>
        ProbeFailureClassifier.Classify(exception, TimeoutMessage);
}
