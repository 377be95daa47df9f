using System.Data.Common;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Security.Cryptography;
using System.Text.Json;

namespace Primacy;

/// <summary>Separates defects in Primacy from faults of its surroundings, for work that continues after both.</summary>
internal static partial class Defects
{
    /// <summary>Logs an exception with its stack trace, unless a server, the network or a file has caused it.</summary>
    /// <param name="work">The subject of the message, such as "Fetching WAL".</param>
    public static void LogIfDefect(this ILogger logger, string work, Exception fault)
    {
        if (!IsOfSurroundings(fault) && !IsThrownOnPurpose(fault))
            LogDefect(logger, work, fault);
    }

    static bool IsOfSurroundings(Exception fault) =>
        fault
            is IOException
                or UnauthorizedAccessException
                or InvalidDataException
                or JsonException
                or DbException
                or SocketException
                or HttpRequestException
                or AuthenticationException
                or CryptographicException
                or TimeoutException
                or OperationCanceledException;

    /// <summary>Primacy's own types of exceptions all have a message for the operator.</summary>
    static bool IsThrownOnPurpose(Exception fault) => fault.GetType().Assembly == typeof(Defects).Assembly;

    [LoggerMessage(Level = LogLevel.Error, Message = "{Work} failed with an internal error:")]
    static partial void LogDefect(ILogger logger, string work, Exception fault);
}
