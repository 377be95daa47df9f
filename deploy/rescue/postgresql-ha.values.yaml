# Values for Bitnami's chart postgresql-ha, which need no other part of Primacy. See docs/bitnami.md.
# The guard keeps a former primary from starting beside its successor. Before the image's scripts can replace that
# server's data, the hook keep-wal copies its WAL to data.rescue on the same volume.
# An init container could do neither, because it does not run when only the container restarts.
#
#   helm upgrade RELEASE CHART --version VERSION --reuse-values --values postgresql-ha.values.yaml
#
# The first time, these values RESTART THE DATABASE PODS AND PGPOOL. Installing Primacy's service later restarts
# pgpool, and the database pods only for the guard's sidecar.
pgpool:
  # pgpool can miss a quick failover, and then sends writes to a standby for ever. The chart's own probe does not notice
  # that. The timing is the chart's default. Older charts ignore a custom probe while their own is enabled.
  livenessProbe: { enabled: false }
  customLivenessProbe:
    initialDelaySeconds: 30
    periodSeconds: 10
    timeoutSeconds: 5
    failureThreshold: 3
    exec:
      command:
        - sh
        - -c
        - |
          #!/bin/sh
          # The liveness probe of pgpool in Bitnami's chart. It fails if pgpool does not lead to a primary, and attaches the
          # servers that stream from that primary. The chart's own probe attaches a second primary, or restarts pgpool because of
          # it. After either, pgpool may send clients to the wrong server.
          set -eu
          directory=${PGPOOL_TMP_DIR:-/opt/bitnami/pgpool/tmp}
          export PGPORT="${PGPOOL_PORT_NUMBER:-5432}" PGCONNECT_TIMEOUT=15
          export PGUSER="$PGPOOL_POSTGRES_USERNAME" PGDATABASE=postgres PCPPASSFILE="$directory/check-pgpool.pass"
          export PGPASSWORD="${PGPOOL_POSTGRES_PASSWORD:-$(cat "$PGPOOL_POSTGRES_PASSWORD_FILE")}"

          query() { psql -XAtw -v ON_ERROR_STOP=1 "$@"; }

          # pgpool can lose its socket, and still serve clients. With client certificates, only the socket admits the probe.
          ask_pgpool() { query -h 127.0.0.1 "$@" || query -h "$directory" "$@"; }

          list_silent_servers() {
              for backend in $(echo "${PGPOOL_BACKEND_NODES:-}" | tr ',;' '  '); do
                  echo "$backend" | {
                      IFS=: read -r _ host port _
                      timeout 2 pg_isready -q -t 9 -h "$host" -p "${port:-5432}" || case $? in 124 | 143) echo "$host" ;; esac
                  } &
              done
              wait
          }

          # The primary lists a standby for a minute after losing it, so the server itself is asked. An ordinary role cannot see
          # a standby's source. But only a standby of this primary receives the WAL that the primary has written in the meantime.
          streams_from_primary() {
              received=$(PGCONNECT_TIMEOUT=2 query -h "$1" -p "$2" -c 'SELECT pg_sleep(0.3)' -c "SELECT pg_last_wal_receive_lsn()
                  FROM pg_stat_wal_receiver WHERE pg_is_in_recovery() AND pg_last_wal_receive_lsn() >= '$written'" | grep /) &&
                  [ "$(ask_pgpool -c "/*NO LOAD BALANCE*/ SELECT pg_current_wal_lsn() >= '$received'")" = t ]
          }

          attach() {
              umask 077
              printf '%s\n' "${PGPOOL_ADMIN_PASSWORD:-$(cat "$PGPOOL_ADMIN_PASSWORD_FILE")}" |
                  sed 's/[\\:]/\\&/g; s/^/*:*:*:/' >"$PCPPASSFILE"
              pcp_attach_node -h 127.0.0.1 -U "$PGPOOL_ADMIN_USERNAME" -w -n "$1"
          }

          # SHOW pool_nodes waits for a frozen server, even if detached. So does a pgpool that starts, so a restart is useless.
          silent=$(list_silent_servers)
          [ -z "$silent" ] || { echo "pgpool is not checked while $silent does not respond" && exit; }

          # repmgr gives each standby the name of its pod.
          state=$(ask_pgpool -c "/*NO LOAD BALANCE*/ SELECT 'primary ' || pg_current_wal_flush_lsn() WHERE NOT pg_is_in_recovery()
              UNION ALL SELECT 'standby ' || application_name FROM pg_stat_replication" -c 'SHOW pool_nodes')
          has() { echo "$state" | grep -qxF "$1"; }
          written=$(echo "$state" | sed -n '1s/^primary //p')
          [ -n "$written" ] || { echo 'pgpool sends writes to a standby' >&2 && exit 1; }
          echo "$state" | while IFS='|' read -r number host port status _; do
              if [ "$status" = down ] && has "standby ${host%%.*}" && streams_from_primary "$host" "$port"; then
                  # pgpool rejects the request while it handles another one. The next probe repeats it.
                  attach "$number" || true
              fi
          done
        - check-pgpool
postgresql:
  # Otherwise a restarted pod has no name in DNS until it is ready, and DNS remembers that for up to 30 seconds. Neither
  # repmgr nor pgpool finds it then. Helm changes the Service before the StatefulSet, so this precedes the restarts.
  headlessWithNotReadyAddresses: true
  # Any change of this command restarts the database pods of every user. The scripts are in a ConfigMap instead.
  command:
    - bash
    - -c
    - |
      scripts=/docker-entrypoint-initdb.d
      {{- if .Values.postgresql.initdbScriptsCM }}
      scripts=/tmp/primacy-scripts && mkdir -p $scripts
      {{- range list "guard" "keep-wal" "probe" }}
      echo {{ index $.Values.postgresql.initdbScripts . | b64enc }} | base64 -d >$scripts/{{ . }}
      {{- end }}
      {{- end }}
      [ ! -s $scripts/keep-wal ] || exec bash $scripts/keep-wal run "$@"
      echo "primacy: guard: starting without the guard and the hook, because $scripts/keep-wal is missing" >&2
      exec "$@"
    - primacy-guard
  args:
    - /opt/bitnami/scripts/postgresql-repmgr/entrypoint.sh
    - /opt/bitnami/scripts/postgresql-repmgr/run.sh
  # The script 'probe' below explains these two. They are templates, so that they keep the timing of your release.
  # Ignore Helm's warning that they overwrite a table. If you have custom probes of your own, leave these out.
  customLivenessProbe: |
    {{- if .Values.postgresql.livenessProbe.enabled }}
    {{- omit .Values.postgresql.livenessProbe "enabled" | toYaml }}
    exec:
      command:
        - bash
        - -c
        - |
          for script in /tmp/primacy-scripts/probe /docker-entrypoint-initdb.d/probe; do
              [ ! -s $script ] || exec sh $script liveness
          done
          exec pg_isready -U postgres -h 127.0.0.1 -p "$POSTGRESQL_PORT_NUMBER"
    {{- end }}
  customReadinessProbe: |
    {{- if .Values.postgresql.readinessProbe.enabled }}
    {{- omit .Values.postgresql.readinessProbe "enabled" | toYaml }}
    exec:
      command:
        - bash
        - -c
        - |
          for script in /tmp/primacy-scripts/probe /docker-entrypoint-initdb.d/probe; do
              [ ! -s $script ] || exec sh $script readiness
          done
          exec pg_isready -U postgres -h 127.0.0.1 -p "$POSTGRESQL_PORT_NUMBER"
    {{- end }}
  # Helm merges this map with yours, which it would not do with a list of volumes. The image runs only the files that
  # end in .sh or .sql. If you have set initdbScriptsCM, the chart ignores the map, so the command gets the scripts.
  initdbScripts:
    guard: |
      #!/bin/sh
      # Primacy's guard in the pods of Bitnami's chart. 'keep-wal run' calls it before the image's entry point.
      #
      # The standbys promote one of them about five seconds after their primary has gone. A restarted container asks them
      # earlier, so they still name it, and it starts as a second primary. The guard makes it wait for their election.
      # It only reads from the other pods. See docs/design/kubernetes.md.
      #
      # Usage: guard STARTED, with the time of the container's start in seconds since 1970.
      # If there is a primary to join, it prints that server's name and the hosts that name it, and exits with 0. Otherwise
      # the pod starts as without the guard. The names of WAL files are plain words.
      # shellcheck disable=SC2010
      started=$1
      # Waiting is an outage. Also, the chart's own liveness probe may end the container 65 seconds after its start.
      limit_seconds=35
      # A first pod that was not the primary must outlast that wait in the primary's pod, that server's start and DNS's cache.
      first_limit_seconds=120
      answer_seconds=4
      # A wait that ends just before the promotion would cause the split, so an election must fit with this reserve.
      reserve_seconds=10

      export LC_ALL=C PGUSER="${REPMGR_USERNAME:-repmgr}" PGPORT="${REPMGR_PORT_NUMBER:-5432}"
      export PGDATABASE="${REPMGR_DATABASE:-repmgr}" PGAPPNAME=primacy-guard
      export PGPASSWORD="${REPMGR_PASSWORD:-$(cat "${REPMGR_PASSWORD_FILE:-/dev/null}")}"

      elapsed() { echo $(($(date +%s) - started)); }

      list_partners() { echo "$REPMGR_PARTNER_NODES" | tr ',;' '  '; }

      to_conninfo() { echo "host=$1" | sed 's/:/ port=/'; }

      start_as_before() {
          echo "primacy: guard: $*" >&2
          exit 1
      }

      # Prints repmgr's setting $1 if the chart's value repmgrConfiguration has it, and otherwise the value $2.
      read_setting() {
          file=${REPMGR_MOUNTED_CONF_DIR:-/bitnami/repmgr/conf}/repmgr.conf
          { echo "$2" && sed -n "s/^ *$1[ =]*'*\([0-9a-z]\{1,\}\).*/\1/p" "$file" 2>/dev/null; } | tail -n 1
      }

      # Prints one line about the member $1, or none if it does not answer or belongs to another cluster:
      #   fenced NAME                          a primary whose writes Primacy has stopped
      #   successor TIMELINE NAME HOST FORK    the primary NAME, which has left our timeline at FORK, or a standby of it
      #   promoting REPLAYED                   a standby whose promotion may have begun
      #   elector REPLAYED ADDRESS AGE QUORUM  our standby. Its repmgrd reached us AGE seconds ago, and needs QUORUM standbys
      #   voter REPLAYED ADDRESS               our standby, which counts for that quorum. Its repmgrd is stopped or paused
      #   other                                any other member
      # FORK and REPLAYED are positions in the WAL, in bytes.
      ask() {
          timeout $answer_seconds psql -XAtw -d "$(to_conninfo "$1")" \
              -v host="$1" -v self="$REPMGR_NODE_NAME" -v system="$system" -v timeline="$timeline" 2>/dev/null <<'END'
      WITH member AS (
          SELECT pg_is_in_recovery() AS is_standby,
                 (SELECT min(node_name) FROM repmgr.nodes WHERE type = 'primary' AND active HAVING count(*) = 1) AS named,
                 CASE WHEN pg_is_in_recovery()
                      THEN greatest((SELECT received_tli FROM pg_stat_wal_receiver),
                                    (pg_control_recovery()).min_recovery_end_timeline)
                      ELSE ('x' || left(pg_walfile_name(pg_current_wal_lsn()), 8))::bit(32)::int END AS timeline,
                 -- A fence leaves its mark in a setting, or on each database that it has closed.
                 current_setting('synchronous_standby_names') LIKE 'primacy_fence%' OR EXISTS (
                     SELECT FROM pg_database AS d JOIN pg_db_role_setting ON setdatabase = d.oid
                      WHERE 'application_name=primacy_fence' = ANY (setconfig) AND (NOT datallowconn OR datconnlimit = 0)
                 ) AS is_fenced,
                 repmgr.repmgrd_is_running() AND NOT repmgr.repmgrd_is_paused() AS elects,
                 -- A promotion first replays the WAL that has arrived, which takes a while on a standby that lags.
                 EXISTS (SELECT FROM pg_stat_activity WHERE backend_type = 'startup'
                            AND coalesce(wait_event, '') !~ '^Recovery(Wal|Retrieve|Pause|ApplyDelay)') AS replays,
                 -- repmgr needs a majority of the standbys and witnesses. A witness has no name among the partners.
                 (SELECT count(*) / 2 + 1 - count(*) FILTER (WHERE type = 'witness')
                    FROM repmgr.nodes WHERE type <> 'primary' AND active) AS quorum,
                 pg_last_wal_replay_lsn() - '0/0' AS replayed,
                 concat(inet_server_addr(), ':', inet_server_port()) AS address
           WHERE :'system' IN ('', (pg_control_system()).system_identifier::text)
      )
      SELECT CASE WHEN NOT is_standby AND is_fenced THEN concat('fenced ', named)
                  WHEN timeline > :timeline AND named <> :'self' THEN concat_ws(' ', 'successor', timeline, named, :'host',
                      coalesce(substring(pg_read_file(format('pg_wal/%s.history', upper(lpad(to_hex(timeline), 8, '0'))),
                                                      0, 1048576, true)
                                         FROM '(?n)^' || :timeline || '[[:space:]]+([0-9A-F/]+)')::pg_lsn - '0/0', 0))
                  -- repmgr registers the new primary a moment after its promotion.
                  WHEN timeline > :timeline AND NOT is_standby THEN 'promoting 0'
                  WHEN NOT is_standby OR named IS DISTINCT FROM :'self' THEN 'other'
                  WHEN elects AND replays THEN 'promoting ' || replayed
                  WHEN elects
                      THEN concat_ws(' ', 'elector', replayed, address, greatest(repmgr.get_upstream_last_seen(), 0), quorum)
                  ELSE concat_ws(' ', 'voter', replayed, address) END
        FROM member;
      END
      }

      # Succeeds if the member $1 neither answers nor refuses the connection, so that it is not known to be down. A pod has no
      # name in DNS until it is ready, unless the headless Service publishes it earlier, and DNS remembers a missing name or
      # a former address for up to 30 seconds. Meanwhile that member reaches the others, and so it can win an election.
      is_hidden() {
          timeout 2 pg_isready -q -t 9 -d "$(to_conninfo "$1")"
          [ $? -gt 1 ] || return
          # No exit code tells a refusal from a missing name or route. This is the C library's text for the error number.
          ! timeout 2 psql -Xw -d "$(to_conninfo "$1")" -c '' 2>&1 | grep -q 'Connection refused'
      }

      # Asks all members at the same time, and adds the line "hidden NAME" for each hidden one. The name of the headless
      # Service is cached apart from those of its pods, so this also asks the addresses of the Service.
      ask_members() (
          for name in $(list_partners); do
              ask "$name" &
              is_hidden "$name" && echo "hidden $name" &
          done
          service=${REPMGR_NODE_NETWORK_NAME#*.}
          for address in $(timeout 2 getent ahostsv4 "$service" 2>/dev/null | cut -d ' ' -f 1 | sort -u); do
              ask "$address" &
          done
          wait
      )

      # Prints the field $2 of the answers of the kinds $1.
      list() { echo "$answers" | grep -E "^($1)( |\$)" | cut -d ' ' -f "$2"; }

      has_answer() { echo "$answers" | grep -qv -e '^hidden ' -e '^$'; }

      # Prints the name of the new primary. After two failovers, that is the one on the latest timeline.
      find_successor() {
          list successor 2,3 | sort -rn | while read -r _ name; do
              list fenced 2 | grep -qxF "$name" || { echo "$name" && break; }
          done
      }

      # Succeeds if our standbys have followed us beyond the fork of the primary $1. An election chooses the standby with the
      # most WAL, so that primary is from an earlier split, in which this server may have had the clients.
      has_diverged_standby() {
          [ "$timeline" -gt 0 ] || return
          fork=$(list successor 3,5 | grep "^$1 " | cut -d ' ' -f 2 | sort -n | tail -n 1)
          replayed=$(list 'promoting|elector|voter' 2 | sort -n | tail -n 1)
          [ "${replayed:-0}" -gt "$fork" ]
      }

      # Succeeds if DNS does not even know the name that every Kubernetes has. getent exits with 2, and timeout with 124.
      is_dns_down() {
          [ -n "$KUBERNETES_SERVICE_HOST" ] || return
          timeout 2 getent ahosts kubernetes.default.svc >/dev/null 2>&1
          case $? in 2 | 124) true ;; *) false ;; esac
      }

      # Succeeds if an election of the age $1 ends in time.
      fits_election() { [ "$usual_seconds" -le "$latest" ] || [ $((now + usual_seconds - $1)) -le "$latest" ]; }

      # Succeeds if a hidden member may have been elected, or may still be. A first installation has had no primary to lose.
      may_hide_successor() { [ -n "$(list hidden 2)" ] && ! $is_new && $is_automatic && fits_election "$now"; }

      # Sets $reason to why no new primary can be expected from the standbys that elect; empty if one can.
      judge_election() {
          # This server has been down for at least as long as the guard has run. An election may only have begun when the
          # members could find each other again.
          age=$(list elector 4 | sort -n | head -n 1)
          [ "$age" -ge "$now" ] || age=$now
          [ -z "$blind_at" ] || age=$((now - blind_at))
          if ! fits_election "$age"; then
              # The earlier this server starts, the more certain the standbys are to reconnect before their election.
              reason='the standbys wait longer for this server than the guard may wait for them'
          elif [ "$age" -gt "$longest_seconds" ]; then
              reason='the election of a new primary is overdue'
          elif [ "$age" -gt "$usual_seconds" ] &&
              [ "$(list 'elector|voter' 3 | sort -u | wc -l)" -lt "$(list elector 5 | sort -n | head -n 1)" ]; then
              reason='too few standbys are running to elect a new primary'
          elif [ -n "$blind_at" ] && [ "$blind_at" -lt $limit_seconds ]; then
              # An election that has begun so late gets its full time, too.
              end=$((blind_at + usual_seconds + reserve_seconds))
              deadline=$((end > limit_seconds ? end : limit_seconds))
          fi
      }

      # Bitnami's script makes the first pod a primary if no partner answers, as after a restart of all pods. It does so even
      # if that pod was a standby, or if a failed clone has left it without data. So this one pod always needs the guard.
      # It runs no repmgrd yet, so no election misses it.
      is_first_of_several() {
          [ "${REPMGR_PRIMARY_HOST:-none}" = "$REPMGR_NODE_NETWORK_NAME" ] && [ "$(list_partners | wc -w)" -gt 1 ]
      }

      # A pod that was not the primary may join a primary on any timeline, and one without data that of any cluster.
      system='' timeline=0 kind=primary is_new=false
      # This file tells a failed clone from a first installation.
      had_data=$PGDATA.rescue/guard-had-data
      if [ ! -f "$PGDATA/global/pg_control" ]; then
          is_first_of_several || start_as_before 'starting at once, because this pod has no data yet'
          [ -e "$had_data" ] || is_new=true
      else
          touch "$had_data" 2>/dev/null
          [ ! -e "$PGDATA/standby.signal" ] || is_first_of_several ||
              start_as_before 'starting at once, because this server is a standby'
          system=$(pg_controldata "$PGDATA" 2>/dev/null | sed -n 's/^Database system identifier: *//p')
          segment=$(ls "$PGDATA/pg_wal" 2>/dev/null | grep -Ex '[0-9A-F]{24}' | sort | tail -n 1)
          if [ -z "$system" ] || [ -z "$segment" ]; then
              start_as_before "starting at once, because the control file or the WAL in $PGDATA cannot be read"
          fi
          if [ ! -e "$PGDATA/standby.signal" ]; then
              timeline=$((0x${segment%????????????????})) kind='new primary'
          fi
      fi
      expects_answer=false
      if [ $timeline = 0 ] && ! $is_new; then
          expects_answer=true limit_seconds=$first_limit_seconds
          # A liveness probe may restart the container during this wait, which then continues.
          began=${TMPDIR:-/tmp}/primacy-hook/guard-began
          if [ -s "$began" ]; then started=$(cat "$began"); else echo "$started" >"$began"; fi
          trap 'rm -f "$began"' EXIT
          echo "primacy: this pod was not the primary, and waits up to $limit_seconds s for another pod to name one" >&2
      fi

      [ "$(read_setting failover "${REPMGR_FAILOVER:-automatic}")" = automatic ] && is_automatic=true || is_automatic=false
      attempts=$(read_setting reconnect_attempts "${REPMGR_RECONNECT_ATTEMPTS:-3}")
      interval=$(read_setting reconnect_interval "${REPMGR_RECONNECT_INTERVAL:-5}")
      # repmgrd notices the loss at its next check, and pauses between its attempts to reconnect. The election takes a moment.
      usual_seconds=$(($(read_setting monitor_interval_secs "${REPMGR_MONITOR_INTERVAL_SECS:-2}") + 3))
      usual_seconds=$((usual_seconds + (attempts - 1) * interval))
      # If packets get lost, that check, each attempt, the election and the promotion may each wait for a timeout.
      longest_seconds=$((usual_seconds + (attempts + 3) * ${REPMGR_CONNECT_TIMEOUT:-5}))
      latest=$((limit_seconds - reserve_seconds))

      blind_at='' last_reason='' deadline=$limit_seconds
      while :; do
          answers=$(ask_members)
          now=$(elapsed) successor=$(find_successor) reason=''
          if [ -n "$successor" ]; then
              ! has_diverged_standby "$successor" ||
                  start_as_before "starting after $now s, because a standby of this server has WAL that $successor lacks"
              echo "primacy: guard: joining the $kind $successor, after $now s" >&2
              printf '%s ' "$successor.${REPMGR_NODE_NETWORK_NAME#*.}"
              list successor 3,4 | while read -r name host; do [ "$name" != "$successor" ] || printf %s, "$host"; done
              exit 0
          elif [ -n "$(list promoting 1)" ]; then
              :
          elif ! has_answer && $expects_answer; then
              :
          elif may_hide_successor; then
              blind_at=$now
          elif ! has_answer; then
              # Without DNS, no client finds this server either, and the election begins when DNS returns.
              if is_dns_down; then blind_at=$(elapsed); else reason='no other pod responds'; fi
          elif $is_automatic && [ -n "$(list elector 1)" ]; then
              judge_election
          else
              reason='no standby of this server can be promoted automatically'
          fi
          # One round is not enough, because a standby refuses connections while it restarts to follow a new primary.
          if [ -n "$reason" ] && [ -n "$last_reason" ]; then start_as_before "starting after $now s, because $reason"; fi
          last_reason=$reason
          [ "$(elapsed)" -lt $deadline ] ||
              start_as_before "starting after $(elapsed) s, because the guard may not wait longer for a primary to join"
          sleep 0.5
      done
    keep-wal: |
      #!/bin/sh
      # Primacy's hook in database pods. It copies the WAL of a former primary to DATA.rescue, where Primacy reads it by SQL.
      # See docs/design/kubernetes.md. The name by which it is called selects the job:
      #   pg_rewind ARGUMENTS   Patroni and CloudNativePG: copies, and runs the real program
      #   postgres ARGUMENTS    CloudNativePG: shows the hook to Primacy, and runs the real program
      #   patroni FILE          Spilo: runs the real program with the hook in its settings
      #   keep-wal mark         Patroni's callbacks: shows the hook to Primacy
      #   keep-wal stop [DATA]  Patroni's before_stop, which precedes a reinit: copies
      #   keep-wal run COMMAND  Bitnami's chart: copies, runs the guard beside this file, and then the image's entry point
      # Only one failure keeps the real program from running: it would destroy commits that could not be copied.
      # eng/generate/hooks puts this file into the manifests, where Helm would replace two braces.
      # dash and BusyBox have the tests -ef and -nt, and the names of WAL files are plain words. Each job runs in a
      # subshell, which keeps its errors and its variables from the real program.
      # shellcheck disable=SC3013,SC2010,SC2030,SC2031
      data=$PGDATA
      # This directory ends with the pod.
      scratch=${TMPDIR:-/tmp}/primacy-hook
      # The pod cannot know whether Primacy has fetched a copy, so it deletes only those without a lost commit.
      # Old copies must not keep out a new one, which gets half of the free space up to this size.
      assured_kib=262144
      rewind_seconds=60
      # Neither a liveness probe nor the end of a pod waits much longer.
      restart_seconds=20
      retry_seconds=5
      use_archive='If commits stay missing, get them from the WAL archive: primacy recover CLUSTER --from DIR'

      # BEGIN shared.sh. To change this part, edit deploy/rescue/shared.sh and run eng/generate/hooks.
      say() { echo "primacy: $*" >&2; }

      # Sets $start to the position of the segment with the name $1.
      locate() {
          number=${1#????????}
          start=$(((0x${number%????????} << 32) + 0x${number#????????} * segment_bytes))
      }

      # Succeeds if the segment with the name $1 goes beyond the position $2.
      ends_after() { locate "$1" && [ $((start + segment_bytes)) -gt "$2" ]; }

      # Prints the position in the header of the page at the offset $2 of the file $1. A recycled segment has a new name, but
      # its pages keep their former positions until they are written again.
      read_address() { od -An -j$(($2 + 8)) -N8 -td8 "$1" | tr -d ' '; }

      to_number() { echo $(((0x${1%/*} << 32) + 0x${1#*/})); }

      # Converts each line that is a position, such as 0/3000060, to a number. Other lines are dropped.
      to_numbers() { grep -Ex '[0-9A-F]+/[0-9A-F]+' | while read -r lsn; do to_number "$lsn"; done; }

      # Prints the number and the start of each later timeline in the history $1 of the timeline $2. A history's own lines
      # name only the parent, so they are equal after two promotions at one position.
      list_timelines() (
          begin=''
          printf '%s\n' "$1" "$2" | grep '^[0-9]' | while read -r number end _; do
              [ -z "$begin" ] || echo "$number $begin"
              begin=$end
          done
      )

      # Prints the start of each timeline that is in only one of two results of list_timelines. The earliest is the fork.
      list_switches() { printf '%s\n' "$1" "$2" | sort | uniq -u | cut -d ' ' -f 2; }

      # Prints how many segments a rewind from the server $1 adds to the volume of the copy: 0 if pg_wal is on another
      # volume. $2 is the path of psql, and $3 its time limit in seconds.
      count_incoming() {
          if [ -n "$1" ] && [ "$(stat -c %d "$out/")" = "$(stat -c %d "$data/pg_wal/")" ]; then
              timeout "$3" "$2" -XAtw -d "$1" -c "SELECT pg_catalog.pg_ls_dir('pg_wal', true, false)"
          fi | grep -Ex '[0-9A-F]{24}' | while read -r name; do [ -e "$data/pg_wal/$name" ] || echo "$name"; done | wc -l
      }
      # END shared.sh

      read_control() { LC_ALL=C "$(find_real pg_controldata)" "$data" | sed -n "s/^$1: *//p"; }
      free_kib() { df -Pk "$1" | tail -n 1 | tr -s ' ' | cut -d ' ' -f 4; }
      used_kib() { du -sk "$1" | cut -f 1; }

      # Prints the path of a program. Spilo has several versions of PostgreSQL, and only the newest one in PATH.
      find_real() (
          places=/usr/lib/postgresql/$(cat "$data/PG_VERSION" 2>/dev/null)/bin:$PATH
          # CloudNativePG finds all other programs by PATH, which the user may have set.
          case $0 in */projected/primacy/*) places=$PATH:$places ;; esac
          IFS=:
          for place in $places; do
              [ -f "$place/$1" ] && [ -x "$place/$1" ] && [ ! "$place/$1" -ef "$0" ] && echo "$place/$1" && return
          done
          say "the program $1 was not found in $PATH: add its directory to PATH, or remove the hook"
          return 1
      )

      # Primacy counts the hook as installed while the file $1 has the text $2, and any program $3 exists.
      mark() (
          umask 077
          [ -n "$data" ] && mkdir -p "$data.rescue/hooks" "$scratch" || return
          # After a removal, the old pod still runs for a while. Only a new pod with the hook takes that note back.
          if [ ! -s "$scratch/proof" ]; then
              rm -f "$data.rescue/rescue-hook-removed-rewind"
              echo installed >"$scratch/proof"
          fi
          # An empty marker, as on a full volume, would always count as installed.
          printf '%s\n' "$@" >"$data.rescue/hooks/.new" && mv -f "$data.rescue/hooks/.new" "$data.rescue/hooks/rewind"
      )

      # Sets $segments, oldest first, and $newest. Recycled segments follow those, and have their former position in them.
      list_segments() {
          segments='' newest=''
          for file in $(ls | grep -Ex '[0-9A-F]{24}' | sort -r); do
              # An earlier attempt to rewind may have replaced it by the new primary's.
              if $is_repeated && [ ! "$data.rescue/rewind-began" -nt "$file" ]; then continue; fi
              if [ -z "$newest" ]; then
                  segment_bytes=$(wc -c <"$file")
                  locate "$file"
                  [ "$(read_address "$file" 0)" = $start ] || continue
                  newest=$file
              fi
              segments="$file $segments"
          done
          [ -n "$newest" ]
      }

      # Runs a command of the replication protocol, which every manager's login may use, also on a standby.
      ask() { timeout 4 "$(find_real psql)" -XAtw -d "$1 dbname=postgres replication=database" -c "$2"; }

      # Runs the query $1 on the servers in the other arguments, at the same time.
      ask_all() (
          query=$1
          shift
          for server; do ask "$server" "$query" 2>/dev/null & done
      )

      # Prints "fork POSITION" where a server's history and ours part, "behind POSITION" if only we have left its
      # timeline, or else "reached POSITION" with the end of its WAL.
      compare_history() {
          identity=$(ask "$1" IDENTIFY_SYSTEM) && [ "${identity%%|*}" = "$system" ] || return
          timeline=$(echo "$identity" | cut -d '|' -f 2)
          theirs=''
          [ "$timeline" = 1 ] || theirs=$(ask "$1" "TIMELINE_HISTORY $timeline") || return
          theirs=$(list_timelines "${theirs#*|}" "$timeline")
          ours=$(list_timelines "$history" $((0x${newest%????????????????})))
          switches=$(list_switches "$theirs" "$ours")
          only_theirs=$(printf '%s\n' "$theirs" "$ours" "$ours" | sort | uniq -u)
          # At a start, a server that is behind may still follow us. A rewind or a reinit makes us follow it.
          if [ -n "$only_theirs" ] || [ "$occasion" != start ]; then kind=fork; else kind=behind; fi
          for position in $(echo "$switches" | to_numbers); do
              echo "$kind $position"
          done
          position=$(echo "$identity" | cut -d '|' -f 3 | grep -Ex '[0-9A-F]+/[0-9A-F]+')
          [ -n "$switches" ] || echo "reached $(to_number "$position")"
      }

      # Asks some servers at the same time, and sets $fork and $reached. The standby with the most WAL is promoted.
      find_fork() {
          answers=$(for server; do compare_history "$server" & done | sort -k 2n)
          fork=$(echo "$answers" | sed -n 's/^fork //p' | head -n 1)
          reached=$(echo "$answers" | sed -n 's/^reached //p' | tail -n 1)
          reached=${reached:-$(echo "$answers" | sed -n 's/^behind //p' | head -n 1)}
      }

      is_switchover() {
          [ -n "$fork" ] && [ "$(read_control 'Database cluster state')" = 'shut down' ] &&
              [ "$(to_number "$(read_control 'Latest checkpoint location')")" -lt "$fork" ]
      }

      # Succeeds if the server has not run since a rewind, which may have changed its WAL. A rewind deletes postmaster.opts.
      is_rewound() {
          [ -e "$data.rescue/rewound" ] || return
          started=$(stat -c %y "$data/postmaster.opts" 2>/dev/null) || return 0
          [ "$started" = "$(stat -c %y "$data.rescue/rewound")" ]
      }

      # Protects the copies from being updated with files that the rewind has changed.
      seal_copies() {
          [ -d "$data.rescue" ] || return
          if ! is_rewound; then
              touch "$data.rescue/rewind-began" && touch -r "$data/postmaster.opts" "$data.rescue/rewound"
          fi
          for directory in "$data".rescue/rescue-*/; do
              [ -e "$directory/sealed" ] || touch "$directory/sealed"
          done
      }

      # A repeated attempt may complete the copy of the first one, because it leaves changed files out.
      is_sealed() { [ -e "$1/sealed" ] && { ! $is_repeated || [ "$data.rescue/rewind-began" -nt "$1/sealed" ]; }; }

      # Fails if the copy has files from before a clone or a rewind. Two servers can write different WAL on one timeline.
      is_own_copy() { ! $is_repeated && older=$(find "$out" -type f ! -newer "$data/PG_VERSION") && [ -z "$older" ]; }

      # Deletes the copy of earlier starts if all other members are standbys that have passed its end. The arguments are the
      # members, including this one. Segments that the server still has belong to the new copy, too.
      delete_replicated() {
          copied=$(ls "$out" | grep -E '^[0-9A-F]{24}') && [ -z "$fork" ] && is_own_copy || return
          positions=$(echo "$answers" | sed -n 's/^reached //p')
          [ -n "$positions" ] && [ "$(echo "$positions" | wc -l)" -eq $(($# - 1)) ] || return
          locate "$(echo "$copied" | tail -n 1 | cut -c 1-24)"
          [ "$(echo "$positions" | head -n 1)" -ge $((start + segment_bytes)) ] || return
          [ "$(ask_all 'SELECT pg_catalog.pg_is_in_recovery()' "$@" | grep -cx t)" -eq $(($# - 1)) ] || return
          for file in $copied; do
              [ -e "${file%.outdated}" ] || rm -f "$out/$file"
          done
      }

      # Succeeds if no transaction has ended since the fork. Sets $file to the segment of the fork.
      has_no_later_commit() {
          [ -n "$fork" ] || return
          file=$(printf %.8s%08X%08X "$newest" $((fork >> 32)) $(((fork & 0xFFFFFFFF) / segment_bytes)))
          # pg_waldump reports the end of the WAL as an error, with the position of the last record.
          ending=$(timeout 2 "$(find_real pg_waldump)" --rmgr=Transaction "$file" "$newest" 2>&1 | tail -n 2)
          last_record=$(echo "$ending" | sed -n 's/^pg_waldump: .* error in WAL record at \([0-9A-F/]*\): .*/\1/p')
          last_commit=$(echo "$ending" | sed -n 's/^rmgr: .* lsn: \([0-9A-F/]*\), prev .*/\1/p')
          # Without any transaction, the error is the only line.
          [ "$(echo "$ending" | wc -l)" -gt 1 ] || last_commit=0/0
          [ -n "$last_record" ] && [ -n "$last_commit" ] || return
          locate "$newest"
          [ "$(to_number "$last_record")" -ge $start ] && [ "$(to_number "$last_commit")" -lt "$fork" ]
      }

      # Succeeds if no transaction has ended since the fork, and one of some servers has our bytes before it.
      is_lossless() {
          has_no_later_commit && [ $((fork % segment_bytes)) -gt 0 ] && is_own_copy || return
          digest=$(head -c $((fork % segment_bytes)) "$file" | sha256sum | cut -c 1-64)
          ask_all "SET search_path = pg_catalog;
              SELECT encode(sha256(pg_read_binary_file('pg_wal/' || name, 0, $((fork % segment_bytes)))), 'hex')
              FROM pg_ls_waldir() WHERE substr(name, 9) = '${file#????????}' AND name > '$file'" "$@" | grep -qx "$digest"
      }

      # Deletes the copies of earlier failovers that lost nothing, if the cluster has continued from their forks. Such a copy
      # stays until the next one, because Primacy reads it to rule out a loss.
      delete_lossless() {
          for position in $(echo "$history" | cut -f 2 | to_numbers); do
              [ "$position" -lt "${fork:-${reached:-0}}" ] || continue
              for note in "$data".rescue/rescue-*/lossless; do
                  [ "$(cat "$note" 2>/dev/null)" = "$system $position" ] || continue
                  # After a rollback, an older script may have added to the copy.
                  newer=$(find "${note%/*}" -type f ! -name sealed -newer "$note") && [ -z "$newer" ] && rm -rf "${note%/*}"
              done
          done
      }

      # Prints the segments, the most needed first. Rows are decoded from the position $1 on. The newest segment comes
      # second, so that Primacy can detect missing segments before it. Earlier WAL has page images.
      rank_segments() {
          first='' later='' earlier=''
          for file in $segments; do
              [ "$file" != "$newest" ] || break
              if [ -z "$1" ] || ! ends_after "$file" "$1"; then
                  earlier="$file $earlier"
              elif [ -z "$first" ]; then
                  first=$file
              else
                  later="$later $file"
              fi
          done
          for file in $first $newest $later $earlier; do echo "$file"; done
      }

      # Prints how many segments go beyond the position $1.
      count_beyond() {
          for file in $segments; do
              if ends_after "$file" "$1"; then echo "$file"; fi
          done | wc -l
      }

      # Sets three sizes in KiB: $free on the volume, $used by all copies, and $present for the segments already in $out.
      measure_space() {
          free=$(free_kib "$out") used=$(used_kib "$data.rescue")
          present=0 kib=$((segment_bytes / 1024))
          for file in $segments; do
              if [ -e "$out/$file" ] || [ -e "$out/$file.outdated" ]; then present=$((present + kib)); fi
          done
      }

      # Prints how many segments the copy may have. All copies share half of the space that the server does not use, after it
      # has got $1 more segments.
      count_room() {
          half=$(((free - $1 * kib + present) / 2))
          shared=$((half - (used - present) / 2))
          assured=$((half < assured_kib ? half : assured_kib))
          room=$((shared > assured ? shared : assured))
          echo $(((room > present ? room : present) / kib))
      }

      # Copies a file completely or not at all. An earlier copy gets the age of the others.
      copy() {
          if [ -e "$out/$1" ]; then
              touch "$out/$1"
          else
              cp "$1" "$out/.copy" && sync "$out/.copy" && mv "$out/.copy" "$out/$1" && sync "$out" &&
                  rm -f "$out/$1.outdated"
          fi
      }

      # Copies as many segments as fit, beginning at the position $1.
      copy_segments() {
          # If its update failed, an earlier copy would pass for the end of the WAL.
          for file in $segments; do
              [ ! -e "$out/$file" ] || [ "$out/$file" -nt "$file" ] || mv "$out/$file" "$out/$file.outdated"
          done
          ranked=$(rank_segments "$1")
          measure_space
          room=$(count_room 0) && spare=$(count_room "$incoming") || return
          needed=$(count_beyond "${1:-0}")
          # WAL from before the fork is optional, so it takes no space that the rewind needs.
          count=$((needed < room ? needed : room))
          count=$((spare > count ? spare : count))
          # Copies from an earlier start are deleted if more important segments need their space.
          for file in $(echo "$ranked" | tail -n +$((count + 1))); do
              if [ -e "$out/$file" ] || [ -e "$out/$file.outdated" ]; then rm -f "$out/$file" "$out/$file.outdated"; fi
          done
          for file in $(ls | grep '[.]history$') $(echo "$ranked" | head -n "$count"); do
              copy "$file" || return
          done
          [ $count -ge "$needed" ]
      }

      # At the next start, no server may answer. The standbys' position holds only until this server writes again.
      remember_answers() {
          [ "$directory/reached" -nt "$newest" ] || rm -f "$directory/reached"
          if [ -n "$fork" ]; then
              locate "$newest"
              echo $((start + segment_bytes)) >"$directory/end"
              echo "$fork" >"$directory/fork"
          elif [ -s "$directory/end" ] && [ "${reached:-0}" -ge "$(cat "$directory/end")" ]; then
              # This server was kept after that split: a standby has followed it beyond all of its WAL of that time.
              rm -f "$directory/fork" "$directory/end"
          fi
          fork=${fork:-$(cat "$directory/fork" 2>/dev/null)}
          reached=${reached:-$(cat "$directory/reached" 2>/dev/null)}
          echo "$reached" >"$directory/reached"
      }

      # Reads the WAL before a rewind, a stop or a start ($1). The other arguments are servers that may know the fork.
      # Sets $out to the directory for the copy.
      inspect_wal() {
          occasion=$1
          shift
          export LC_ALL=C
          if is_rewound; then is_repeated=true; else is_repeated=false; fi
          data=$(cd "$data" && pwd) && cd "$data/pg_wal" && list_segments || return
          system=$(read_control 'Database system identifier')
          history=$(cat "${newest%????????????????}.history" 2>/dev/null)
          find_fork "$@"
          # Each history has one directory, so that a restart loop does not fill the volume.
          directory=$data.rescue/rescue-$(echo "$system $history" | sha256sum | cut -c 1-16)
          if is_sealed "$directory"; then directory=$directory-again; fi
          out=$directory/pg_wal
      }

      # Makes the copy, and fails if a needed segment is missing. The arguments are those of inspect_wal.
      # The marker of version 0.5 looks for this name, in pods that get this script while they run.
      keep_wal() {
          umask 077
          inspect_wal "$@" || return
          shift
          # A standby that follows its primary has nothing of its own.
          if [ "$occasion" = stop ] && [ -z "$fork" ]; then return; fi
          if is_switchover; then return; fi
          mkdir -p "$out" && sync "$directory" "$data.rescue" || return
          rm -f "$directory/lossless"
          remember_answers
          delete_lossless
          if [ "$occasion" = start ]; then delete_replicated "$@"; fi
          incoming=0
          if [ "$occasion" = rewind ]; then incoming=$(count_incoming "$1" "$(find_real psql)" 4); fi
          # Before a promotion, the fork will be near the standbys' position.
          if copy_segments "${fork:-$reached}"; then
              say "saved the WAL in $out. Primacy's service reads it there, and alerts if commits were lost."
              if is_lossless "$@" 2>/dev/null; then echo "$system $fork" >"$directory/lossless"; fi
          else
              say "not all WAL could be saved in $out. Check the free space of this volume."
              return 1
          fi
      }

      # Runs keep_wal for at most $1 seconds. It writes to a file, because a manager would wait for a pipe that a hanging
      # program holds open.
      keep_within() {
          deadline=$(($(date +%s) + $1))
          shift
          log=$scratch/log
          mkdir -p "$scratch" && touch "$log" || log=/dev/null
          keep_wal "$@" </dev/null >"$log" 2>&1 &
          worker=$!
          while kill -0 $worker 2>/dev/null && [ "$(date +%s)" -lt $deadline ]; do sleep 0.1; done
          if kill -KILL $worker 2>/dev/null; then
              say "saving the WAL took too long and was stopped, so the copy may be incomplete."
          fi
          cat "$log" >&2
          rm -f "$data".rescue/rescue-*/pg_wal/.copy
          wait $worker 2>/dev/null
      }

      # Succeeds if the server may have commits that neither its copy nor its successor has. The arguments are those of
      # inspect_wal. $has_successor is true if the data will be replaced even if no server answers now.
      has_unsaved_commits() (
          exec 2>/dev/null
          # An earlier attempt to rewind has changed the data already.
          inspect_wal "$@" && ! $is_repeated || return
          [ -n "$fork" ] || $has_successor || return
          for segment in $segments; do
              if ends_after "$segment" "${fork:-0}" && [ ! "$out/$segment" -nt "$segment" ]; then
                  ! has_no_later_commit
                  return
              fi
          done
          return 1
      )

      # Repeats a failed copy until no commit is in danger. It waits instead of failing, because Patroni may delete the data
      # after a failed rewind, and because nobody can run a command in a container that has ended.
      wait_until_saved() {
          # A permission from an earlier wait was not meant for these commits.
          rm -f "$scratch/discard"
          say "the data is not replaced, because this server may have commits that the new primary lacks," \
              "and their WAL could not be saved. Correct the error above. If the volume is full, enlarge it, or delete" \
              "earlier copies in $data.rescue whose commits are back." \
              "The copy is repeated every $retry_seconds seconds." \
              "To discard these commits instead, run in this container: touch $scratch/discard"
          has_successor=true
          while sleep $retry_seconds; do
              if [ -e "$scratch/discard" ]; then
                  say "continuing without a complete copy of the WAL, as $scratch/discard allows. $use_archive"
                  return
              elif keep_within $rewind_seconds "$@" 2>/dev/null || ! has_unsaved_commits "$@"; then
                  say "continuing, because the commits are saved in $data.rescue now"
                  return
              fi
          done
      }

      before_rewind() (
          primary=''
          while [ $# -gt 0 ]; do
              case $1 in
                  -D | --target-pgdata) data=$2 ;;
                  --target-pgdata=*) data=${1#*=} ;;
                  --source-server) primary=$2 ;;
                  --source-server=*) primary=${1#*=} ;;
                  -n | --dry-run) return ;;
              esac
              shift
          done
          [ -n "$primary" ] || return
          data=${data%/}
          has_successor=true
          if ! keep_within $rewind_seconds rewind "$primary" && has_unsaved_commits rewind "$primary"; then
              wait_until_saved rewind "$primary"
          fi
          seal_copies 2>/dev/null
      )

      before_stop() (
          data=${1:-$data}
          # A primary must stop at once: it may have lost its lock.
          [ -e "$data/standby.signal" ] || return
          primary=$(timeout 4 "$(find_real postgres)" -D "$data" -C primary_conninfo)
          [ -z "$primary" ] || keep_within $restart_seconds stop "$primary" || say "$use_archive"
      )

      # Runs a command with the arguments of inspect_wal for a start in Bitnami's chart, unless this server was a standby.
      before_start() (
          [ -f "$data/global/pg_control" ] && [ ! -e "$data/standby.signal" ] || return 0
          export PGUSER="${REPMGR_USERNAME:-repmgr}" PGPORT="${REPMGR_PORT_NUMBER:-5432}"
          export PGPASSWORD="${REPMGR_PASSWORD:-$(cat "${REPMGR_PASSWORD_FILE:-/dev/null}")}"
          set -- "$@" start
          for node in $(echo "$REPMGR_PARTNER_NODES" | tr ',;' '  '); do
              set -- "$@" "host=$(echo "$node" | sed 's/:/ port=/')"
          done
          "$@"
      )

      # Runs the guard, whose time began at $1. If it finds a primary to join, this succeeds, and $found is its output.
      run_guard() { found=$(sh "${0%/*}/guard" "$1") && [ -n "$found" ]; }

      # Copies the WAL and runs the guard. If that finds a primary, this makes Bitnami's script join it.
      prepare_start() {
          started=$(date +%s) has_successor=false is_saved=true
          before_start keep_within $restart_seconds || is_saved=false
          if run_guard "$started"; then
              # The fork is known now, and shows whether the copy has lost commits. The copy itself is done and reported.
              has_successor=true is_saved=true
              before_start keep_within 10 2>/dev/null || is_saved=false
          fi
          if ! $is_saved && before_start has_unsaved_commits; then
              before_start wait_until_saved
              # Another member may have been promoted meanwhile.
              if run_guard "$(date +%s)"; then has_successor=true; else has_successor=false; fi
          fi
          $has_successor || return 0
          # The script would start a second primary if one partner still named the old one, or if none answered.
          export REPMGR_PRIMARY_HOST="${found% *}" REPMGR_PARTNER_NODES="${found#* }"
          rm -f "${POSTGRESQL_VOLUME_DIR:-/bitnami/postgresql}/lock/master.lock"
      }

      # Replaces this process with the image's entry point and its arguments. The values name Bitnami's scripts, which other
      # builds of the image, such as that of Chainguard, have in another directory of /opt.
      run_entry_point() {
          for word; do
              if [ "${word#/opt/bitnami/}" != "$word" ] && [ ! -e "$word" ]; then
                  for path in /opt/*/"${word#/opt/bitnami/}"; do [ ! -e "$path" ] || word=$path; done
              fi
              shift
              set -- "$@" "$word"
          done
          if ! command -v "$1" >/dev/null; then
              say "this image has no $1. Set postgresql.args to the entry point and the command of your image," \
                  "and delete this pod. Until it is ready, Kubernetes updates no other pod."
              exit 127
          fi
          exec "$@"
      }

      # Makes $scratch a configuration directory, whose files Patroni merges. Spilo has removed the variables that could set
      # the hook, and PGDATA.
      configure_patroni() (
          case $(timeout $restart_seconds "$(find_real patroni)" --version) in
              *' '[12].* | *' '3.0.[012]) say "the hook is off: use an image with Patroni 3.0.3 or later" && return 1 ;;
          esac
          data=$(sed -n 's/^  data_dir: \(\/[[:alnum:]/._-]*\)$/\1/p' "$1")
          if [ -z "$data" ] || grep -Eq '^  (bin_name|before_stop):' "$1"; then
              say "the hook is off, so a rewind saves no WAL. Remove bin_name and before_stop from the settings in $1," \
                  "and use a data_dir without quotes or special characters."
              return 1
          fi
          mkdir -p "$scratch" && ln -sf "$1" "$scratch/1.yml" &&
              ln -sf "$0" "$scratch/pg_rewind" && ln -sf "$0" "$scratch/keep-wal" &&
              printf '%s\n' postgresql: "  bin_name: { pg_rewind: $scratch/pg_rewind }" \
                  "  before_stop: $scratch/keep-wal stop $data" >"$scratch/2.yml" || return
          mark "$scratch/2.yml" pg_rewind "$0"
          return 0
      )

      case "${0##*/} $1" in
          'pg_rewind '*) before_rewind "$@" ;;
          'postgres '*) mark "$scratch/proof" installed "$0" ;;
          # With an option, such as --validate-config, a person runs it beside the pod's own Patroni.
          'patroni /'*.yml) [ -z "$2" ] && configure_patroni "$1" && set -- "$scratch" ;;
          'keep-wal mark')
              mark "$data/patroni.dynamic.json" "${0%/*}/pg_rewind" "$0"
              exit 0
              ;;
          'keep-wal stop')
              before_stop "$2"
              exit 0
              ;;
          'keep-wal run')
              # Process 1 ignores signals without a handler, so a pod that is deleted meanwhile would still start its server.
              trap 'exit 1' INT TERM
              mark "$scratch/proof" installed
              # The liveness probe in the file 'probe' spares the container while this file exists.
              mkdir -p "$scratch" && touch "$scratch/waiting"
              prepare_start
              # /tmp outlives a killed container. repmgrd is process 1 in each one, so its old file always looks valid.
              rm -f "$scratch/waiting" "${TMPDIR:-/tmp}/repmgrd.pid"
              shift
              run_entry_point "$@"
              ;;
      esac
      real=$(find_real "${0##*/}") || exit 127
      exec "$real" "$@"
    probe: |
      #!/bin/sh
      # The probes of the database pods in Bitnami's chart. Usage: probe liveness | readiness
      #
      # From version 16.3.0 on, the chart's probes end a split: after about a minute, they restart the primary that has the
      # clients. That is better than a split that nobody notices, but it can erase the data that Primacy's service would keep.
      # So the chart's probes apply only while no service watches this pod. Otherwise the server only has to answer.
      # The pod makes this choice, because a change of its probes would restart it. See docs/design/kubernetes.md.
      # This directory ends with the pod.
      scratch=${TMPDIR:-/tmp}/primacy-hook
      # DNS remembers the former address of a pod for up to 30 seconds, and then pgpool's probe has to attach the server.
      settle_seconds=40
      export PGHOST=127.0.0.1 PGPORT="${POSTGRESQL_PORT_NUMBER:-5432}"

      # Primacy's commands have the same name as its service, but end sooner.
      has_session() {
          PGPASSWORD="${REPMGR_PASSWORD:-$(cat "${REPMGR_PASSWORD_FILE:-/dev/null}")}" PGCONNECT_TIMEOUT=2 \
              psql -XAtw -U "${REPMGR_USERNAME:-repmgr}" -d "${REPMGR_DATABASE:-repmgr}" 2>/dev/null -c "
                  SELECT 1 FROM pg_catalog.pg_stat_activity
                   WHERE application_name = 'primacy' AND backend_start < pg_catalog.now() - interval '3 s'" | grep -q 1
      }

      was_seen_within_minutes() { [ -n "$(find "$scratch/has-service" -mmin "-$1" 2>/dev/null)" ]; }

      # The service counts for an hour after its last session, so that its restart during a split changes nothing.
      has_service() {
          if ! was_seen_within_minutes 5 && has_session; then touch "$scratch/has-service"; fi
          was_seen_within_minutes 60
      }

      # keep-wal writes this file at the first start in a pod.
      is_new_pod() { [ -e "$scratch/proof" ] && [ $(($(date +%s) - $(stat -c %Y "$scratch/proof"))) -lt $settle_seconds ]; }

      # A rolling update stops the next pod as soon as this one is ready. This one could then be elected, and not be found.
      if [ "$1" = readiness ] && is_new_pod; then
          echo "a new pod is ready after $settle_seconds seconds, when DNS and pgpool know it"
          exit 1
      fi
      # keep-wal waits for an election, or for room to save commits. A restart would only repeat that.
      if [ "$1" = liveness ] && [ -e "$scratch/waiting" ]; then exit 0; fi
      if [ -x "/$1-probe.sh" ] && ! has_service; then exec "/$1-probe.sh"; fi
      exec pg_isready -U postgres
