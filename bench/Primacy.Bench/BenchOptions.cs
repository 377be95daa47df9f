using System.Globalization;

namespace Primacy.Bench;

/// <summary>Options of <c>bench/split-brain</c>.</summary>
/// <param name="Rounds">Number of promotions.</param>
/// <param name="WindowSeconds">Duration of the CPU measurement without promotions.</param>
/// <param name="PauseSeconds">Time before each promotion, in which Primacy can return to its usual interval.</param>
internal sealed record BenchOptions(int Rounds, int WindowSeconds, int PauseSeconds = 0)
{
    public static BenchOptions Parse(string[] arguments)
    {
        var options = new BenchOptions(20, 60);
        for (var i = 0; i + 1 < arguments.Length; i += 2)
        {
            var number = int.Parse(arguments[i + 1], CultureInfo.InvariantCulture);
            options = arguments[i] switch
            {
                "--rounds" => options with { Rounds = number },
                "--window" => options with { WindowSeconds = number },
                "--pause" => options with { PauseSeconds = number },
                _ => throw new ArgumentException($"'{arguments[i]}' is not an option; see --help."),
            };
        }
        return options;
    }

    public static int Explain()
    {
        Console.WriteLine(
            """
            bench/split-brain [--rounds 20] [--window 60] [--pause 0]
                Promotes a standby next to a running primary, and measures the time to the notification and the CPU time
                for Primacy and for postgres_exporter, Prometheus and Alertmanager.
            bench/probe [--instances 3,100] [--warm-up 30] [--window 30] [--scrapes 10] [--sessions 0] [--other EXECUTABLE]
                Measures the processor time of a probe and of a scrape by postgres_exporter.
            bench/scale [--instances 3,300,1000,3000,10000] [--interval 500] [--window 30] [--splits 9]
                Measures start, processor time, memory, pages and the time to a notification with many instances.
            bench/scrape [--instances 50] [--rounds 20] [--tables 20] [--output text|json]
                Compares the costs of a default scrape: one Primacy, or a postgres_exporter for each instance.
            bench/switchovers [--rounds 50] [--manager patroni|repmgr|by-hand]
                Performs planned switchovers and counts notifications. There must be none.
            bench/kubernetes-story [--kills 20] [--partitions 10] [--returns 0]
                [--lasting 3] [--lost-fences 3] [--late-routers 3]
                Measures the detection and the repair of a pod that returns as a second primary.
            bench/merge [--application NAME,...] [--arm failover,plain,prepared] [--seed 1] [--repeated 10]
                        [--again yes] [--output DIR]
                Recovers lost actions of real applications, which judge the result. --again merges a saved round. Needs root.
            bench/merge wait [--rows 400000,4000000]
                Measures how long a writer waits for the merge of 300 orders, and for its undo.
            bench/wal [parser|report|merge]
                Measures reading WAL beside pg_waldump, and the report on the rows that two sides have changed.
            bench/repair [--runs 200] [--first 0] [--jobs 2]
                Repairs real splits while Primacy, servers and the network fail, and counts what went wrong.
            bench/repair managers [--seeds 1-40,77] [--jobs 4] [--timeout 3] [--arm both|protect|none]
                                  [--logs failed|all] [--output artifacts/repair-managers]
                Draws a cluster and its faults from each seed, and runs it with and without 'protect'. Needs root.
            bench/rejoin [--sizes 150,1500] [--rounds 3]
                Measures the bytes and the time of 'primacy rejoin --no-copy' beside pg_rewind.
            bench/rejoin guard [--rounds 50] [--jobs 4] [--seed 1]
                Restarts a killed primary around a failover by repmgrd, and counts splits. Needs root.
            bench/rescue [--managers patroni,repmgr] [--faults crash,cut-off,far-side,demotion] [--loads idle,pgbench]
                         [--arms alone,service,stand-in] [--sizes 15] [--jobs 4] [--timeout 3] [--output DIR]
                Counts the acknowledged commits that are missing after a failover, a rewind and the merge. Needs root.
            bench/rescue busy [--routes recording,hook] [--wal 200,2000] [--orders 4000000] [--tables 6000]
                              [--timeout 9] [--output DIR]
                Loses 300 orders of a busy shop under Patroni, and measures the time and memory of their recovery. Needs root.
            bench/rescue distant
                Compares the catch-up of a standby that is 20 and 100 ms away with pg_receivewal. Needs root.
            bench/operations [--manager patroni|repmgr] [--seeds 1-5] [--steps NAME,...] [--jobs 1] [--package DEB]
                             [--former DEB] [--output artifacts/operations]
                Runs an installation from the package through a year of planned work, crashes and splits. Needs root.
            bench/wall [--clusters 2000] [--onlookers 10] [--window 30]
                Measures the overview page: time to first byte, and live updates for a number of viewers.
            bench/parts [BenchmarkDotNet options]
                Measures single components.
            """
        );
        return 0;
    }
}
