namespace Primacy.Archive;

/// <summary>A recovery cannot continue. The message has the cause and the remedy.</summary>
internal sealed class RecoveryException(string message, Exception? cause = null) : Exception(message, cause);
