using static Primacy.Metrics.Collectors.ViewMetric;

namespace Primacy.Metrics.Collectors;

internal sealed class StaticCollector()
    : ViewCollector(
        "static",
        "(SELECT current_setting('server_version_num')::int AS number) AS server",
        [new("version", "version()"), new("short_version", "number / 10000 || '.' || number % 10000 || '.0'")],
        Unknown("", "Always 1; the labels have the version of the server.", "1")
    );

internal sealed class PostmasterCollector()
    : ViewCollector(
        "postmaster",
        "pg_postmaster_start_time() AS start(at)",
        [],
        Gauge("start_time_seconds", "Unix time at which the server started.", "extract(epoch FROM at)")
    );

internal sealed class RolesCollector()
    : ViewCollector(
        "roles",
        "pg_catalog.pg_roles",
        [new("rolname")],
        Gauge(
            "connection_limit",
            "Maximum number of concurrent connections of the role; -1 for no limit.",
            "rolconnlimit"
        )
    );
