using System.Collections.Concurrent;
using System.Reflection;
using System.Text.RegularExpressions;
using Xunit;
using Xunit.v3;

[assembly: Primacy.Tests.CheckServiceLog]
[assembly: AssemblyFixture(typeof(Primacy.Tests.LastServiceLogCheck))]

namespace Primacy.Tests;

/// <summary>
/// The log of the services that a class of tests has started. It goes to the output of the running test, which is
/// printed if that test fails. The service logs a stack trace only for a defect, so one fails the test.
/// </summary>
sealed partial class ServiceLog
{
    /// <summary>The tests of a class run one at a time, and may share a service.</summary>
    static readonly ConcurrentDictionary<string, ServiceLog> ByClass = new();

    readonly Lock _gate = new();
    readonly List<string> _defects = [];
    string _previousLine = "";
    ITestOutputHelper? _output;

    /// <summary>Returns the log of the running test's class, and directs it to that test.</summary>
    public static ServiceLog Current
    {
        get
        {
            var log = ByClass.GetOrAdd(TestContext.Current.TestClass?.TestClassName ?? "", _ => new());
            log._output = TestContext.Current.TestOutputHelper ?? log._output;
            return log;
        }
    }

    /// <summary>Set by a test that injects defects. It holds until the next test begins.</summary>
    public bool ExpectsDefects { get; set; }

    public static void AssertNoDefectInAnyClass() => Assert.All(ByClass, one => one.Value.AssertNoDefect());

    /// <summary>Adds one or more lines.</summary>
    public void Add(string text)
    {
        lock (_gate)
        {
            foreach (var line in text.Split('\n'))
            {
                if (!ExpectsDefects && StackFrame().IsMatch(line))
                    _defects.Add(StackFrame().IsMatch(_previousLine) ? line : $"{_previousLine}\n{line}");
                _previousLine = line;
            }
        }
        try
        {
            _output?.WriteLine(text);
        }
        catch (InvalidOperationException)
        {
            // A shared service has logged between two tests.
        }
    }

    /// <summary>Fails for the defects that were logged since the last call.</summary>
    public void AssertNoDefect()
    {
        lock (_gate)
        {
            var defects = string.Join('\n', _defects);
            _defects.Clear();
            Assert.True(defects is "", $"The service has logged an unexpected exception:\n{defects}");
        }
    }

    [GeneratedRegex(@"   at (Primacy|System|Microsoft)\.")]
    private static partial Regex StackFrame();
}

/// <summary>Fails each test during which a service has logged a defect.</summary>
[AttributeUsage(AttributeTargets.Assembly)]
sealed class CheckServiceLogAttribute : BeforeAfterTestAttribute
{
    public override void Before(MethodInfo methodUnderTest, IXunitTest test) =>
        ServiceLog.Current.ExpectsDefects = false;

    public override void After(MethodInfo methodUnderTest, IXunitTest test) => ServiceLog.Current.AssertNoDefect();
}

/// <summary>Fails the run for a defect that a service has logged after the last test of its class.</summary>
public sealed class LastServiceLogCheck : IDisposable
{
    public void Dispose() => ServiceLog.AssertNoDefectInAnyClass();
}
