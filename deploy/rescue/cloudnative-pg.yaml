# For CloudNativePG. Before the operator rewinds a former primary, its pod copies the WAL to pgdata.rescue on the same
# volume. Primacy reads it there by SQL. See docs/design/kubernetes.md.
#
#   kubectl --namespace shop apply --filename cloudnative-pg.yaml
#   kubectl --namespace shop patch clusters.postgresql.cnpg.io orders --type json \
#       --patch "$(kubectl --namespace shop get configmap primacy-keep-wal --output 'jsonpath={.data.patch}')"
apiVersion: v1
kind: ConfigMap
metadata:
  name: primacy-keep-wal
data:
  patch: |
    # If your Cluster has one of these fields, the patch is rejected. Add the values to your own manifest instead.
    - { op: test, path: /spec/projectedVolumeTemplate, value: null }
    - { op: test, path: /spec/env, value: null }
    # The operator finds both programs by PATH. The wrapper for postgres only shows the hook to Primacy.
    - op: add
      path: /spec/projectedVolumeTemplate
      value:
        sources:
          - configMap:
              name: primacy-keep-wal
              optional: true
              items:
                - { key: wrapper, path: primacy/pg_rewind, mode: 0555 }
                - { key: wrapper, path: primacy/postgres, mode: 0555 }
    # After its first directory, this is the PATH of an image that is based on Debian, for any major version.
    # The last directory is for the sidecar of the Barman Cloud plugin, which gets this variable, too.
    - op: add
      path: /spec/env
      value:
        - name: PATH
          value: "/projected/primacy:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin\
            :/usr/lib/postgresql/19/bin:/usr/lib/postgresql/18/bin:/usr/lib/postgresql/17/bin\
            :/usr/lib/postgresql/16/bin:/usr/lib/postgresql/15/bin:/usr/lib/postgresql/14/bin:/usr/lib/postgresql/13/bin\
            :/venv/bin"
  wrapper: |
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
