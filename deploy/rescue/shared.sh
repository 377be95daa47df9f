# shellcheck shell=sh disable=SC2154
# The functions that the hooks pg_rewind and keep-wal share. A hook must be one file, so eng/generate/hooks copies
# everything after this comment into both. The limits on syntax at the top of keep-wal apply here, too.
# The hook sets $data (the data directory), $out (the directory of the copy) and $segment_bytes.
# It also decides what a failure means: a host refuses the rewind, while a pod waits and tries again.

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
