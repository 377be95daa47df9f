using System.Globalization;
using Primacy.Lab;
using Primacy.Peers.Stacks;

namespace Primacy.Bench.Rescues;

/// <summary>Runs pgbench on a host that no fault affects. Its log lists the acknowledged commits.</summary>
internal sealed class RescueClients(ManagedStack stack, RescueLoad load)
{
    const string Host = StackHosts.Router;
    const int MegabytesPerScale = 15;

    const string Mark = """
        \set number :number + 1
        INSERT INTO commits VALUES (':server-:client_id-:number');
        """;

    /// <summary>The built-in transaction on the first branch, so that both servers change the same rows.</summary>
    const string Transfer = $"""
        \set aid random(1, 100000)
        \set tid random(1, 10)
        \set delta random(-5000, 5000)
        BEGIN;
        UPDATE pgbench_accounts SET abalance = abalance + :delta WHERE aid = :aid;
        UPDATE pgbench_tellers SET tbalance = tbalance + :delta WHERE tid = :tid;
        UPDATE pgbench_branches SET bbalance = bbalance + :delta WHERE bid = 1;
        INSERT INTO pgbench_history VALUES (:tid, 1, :aid, :delta, now());
        {Mark}
        END;
        """;

    const string Sums = """
        SELECT sum(abalance)::text FROM pgbench_accounts WHERE aid <= 100000
        UNION SELECT sum(tbalance)::text FROM pgbench_tellers
        UNION SELECT sum(bbalance)::text FROM pgbench_branches
        UNION SELECT sum(delta)::text FROM pgbench_history
        UNION SELECT 'applied twice' FROM pgbench_history
               HAVING count(*) <> (SELECT count(*) FROM commits WHERE mark LIKE '%-%')
        """;

    /// <summary>The file of decisions that the application needs in a merge.</summary>
    public string Decisions =>
        load is RescueLoad.Pgbench
            ? "add pgbench_accounts.abalance\nadd pgbench_tellers.tbalance\nadd pgbench_branches.bbalance\n"
            : "sequence *.* default\n";

    public async Task PrepareAsync(string primary, int megabytes)
    {
        stack.Hosts.Write(Host, "script", load is RescueLoad.Pgbench ? Transfer : Mark);
        if (load is RescueLoad.Pgbench)
            await PgbenchAsync(primary, $"-i -I tGvp -s {Math.Max(1, megabytes / MegabytesPerScale)}");
    }

    /// <summary>Has each client commit a number of times, unless the server fails or refuses earlier.</summary>
    public Task RunAsync(string server, int transactions)
    {
        var rate = load is RescueLoad.Pgbench ? "-c 4 -R 200" : "-R 10";
        var script = $"-f script -D server={server} -D number=0";
        return PgbenchAsync(server, $"-n {rate} -t {transactions} {script} -l --log-prefix=acknowledged-{server}");
    }

    /// <summary>Returns the time of each acknowledged commit that a server lacks, after the clients end.</summary>
    /// <param name="condition">Selects the rows that count as present.</param>
    public async Task<double[]> FindMissingAsync(string server, string condition = "true")
    {
        var sql = $"SELECT mark FROM commits WHERE {condition}";
        var marks = (await stack.QueryAsync(server, sql, stack.Options.Database)).ToHashSet();
        var commits = stack.Nodes.SelectMany(ReadLog).ToArray();
        return commits.Any(one => marks.Contains(one.Mark))
            ? [.. commits.Where(one => !marks.Contains(one.Mark)).Select(one => one.At)]
            : throw new LabException("The server has none of the commits in pgbench's log.");
    }

    public async Task<bool> IsBalancedAsync(string server) =>
        load is RescueLoad.Idle || await stack.QueryAsync(server, Sums, stack.Options.Database) is [_];

    /// <summary>A line has the client, its transaction, the latency, the script, seconds and microseconds.</summary>
    IEnumerable<(string Mark, double At)> ReadLog(string server) =>
        from file in Directory.GetFiles(stack.Hosts.Home(Host), $"acknowledged-{server}.*")
        from line in File.ReadLines(file)
        let words = line.Split(' ')
        let time = $"{words[4]}.{words[5].PadLeft(6, '0')}"
        select ($"{server}-{words[0]}-{words[1]}", double.Parse(time, CultureInfo.InvariantCulture));

    /// <summary>The exit code is 2 if a client has lost its server.</summary>
    Task PgbenchAsync(string server, string options) =>
        stack.Hosts.RunAsync(
            Host,
            $"PGPASSWORD={ManagedStack.PasswordOf(ManagedStack.ApplicationRole)} pgbench {options} "
                + $"-h {stack.Hosts.Address(server)} -U {ManagedStack.ApplicationRole} {stack.Options.Database} "
                + ">>pgbench.log 2>&1 || [ $? = 2 ]"
        );
}
