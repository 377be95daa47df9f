using System.Net.Sockets;
using System.Security.Cryptography;
using Primacy.Topology;

namespace Primacy.Postgres;

/// <summary>Distinguishes errors of the server, the network or credential files from defects in Primacy.</summary>
internal static class ConnectionErrors
{
    public static bool IsExpected(Exception error) =>
        error
            is ServerErrorException
                or ConnectionFailureException
                or IOException
                or UnauthorizedAccessException
                or CryptographicException
                or OperationCanceledException
                or TimeoutException
                or SocketException;

    public static bool IsTimeout(Exception error) =>
        ProbeFailureClassifier.Classify(error, "").Failure is ProbeFailure.TimedOut;

    /// <summary>Describes an error as a sentence without a full stop.</summary>
    public static string Describe(Exception error) =>
        ProbeFailureClassifier.Classify(error, "it did not respond in time").Detail;
}

/// <summary>A connection error that is already classified.</summary>
/// <param name="detail">The description, without secrets.</param>
internal sealed class ConnectionFailureException(ProbeFailure failure, string detail) : Exception(detail)
{
    public ProbeFailure Failure { get; } = failure;
}
