using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using Primacy.Files;
using Primacy.Postgres;
using Primacy.Tests.Monitoring;
using Xunit;

namespace Primacy.Tests.Hosting;

public sealed class OpenFilesTests
{
    [Fact]
    public async Task Limit_IsRaisedAndNotUsedUpByServers()
    {
        using var child = ChildProcess.Start(nameof(OpenFilesProcess), "unused", "prlimit", "--nofile=800");

        var output = await child.StandardOutput.ReadToEndAsync(TestContext.Current.CancellationToken);

        Assert.Contains("limit: 800\n", output, StringComparison.Ordinal);
        Assert.Contains("Primacy has too many open files: raise its limit", output, StringComparison.Ordinal);
        Assert.Contains("others can still connect", output, StringComparison.Ordinal);
    }
}

/// <summary>The child process: connects to a listener of its own until that is refused.</summary>
static class OpenFilesProcess
{
    public static void Run()
    {
        // The runtime of the tests has already raised the limit, which that of the packages does not.
        Process.Start("prlimit", [$"--pid={Environment.ProcessId}", "--nofile=700:800"]).WaitForExit();
        var lines = new List<string> { $"limit: {OpenFiles.Limit}" };
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        var settings = ProbeExtensions.Settings(((IPEndPoint)listener.LocalEndpoint).Port);
        var session = new SessionParameters(default, TimeSpan.FromMinutes(1), TimeSpan.FromMinutes(1));
        var sockets = new List<Socket>();
        try
        {
            while (true)
            {
                sockets.Add(
                    ServerSocket.ConnectAsync(settings, session, TimeProvider.System, default).GetAwaiter().GetResult()
                );
                listener.AcceptSocket().Dispose();
            }
        }
        catch (SocketException refusal)
        {
            lines.Add(ConnectionErrors.Describe(refusal));
        }
        for (var i = 0; i < 100; i++)
            sockets.Add(new Socket(SocketType.Stream, ProtocolType.Tcp));
        Console.WriteLine(string.Join('\n', [.. lines, "others can still connect"]));
        sockets.ForEach(socket => socket.Dispose());
    }
}
