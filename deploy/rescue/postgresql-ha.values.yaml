# Values for Bitnami's chart postgresql-ha. Before the image's scripts can replace the data of a former primary, they
# copy its WAL to data.rescue on the same volume. Primacy reads it there by SQL. See docs/design/kubernetes.md.
# An init container could not do that, because it does not run when only the container restarts.
#
#   helm upgrade RELEASE CHART --version VERSION --reuse-values --values postgresql-ha.values.yaml
postgresql:
  command:
    - bash
    - -c
    - |
      kept=$PGDATA.rescue
      # The pod cannot know whether Primacy has fetched a copy. It deletes one only before it makes a new one, after
      # this time, and if all copies are larger than this share of the free space.
      kept_days=7
      kept_percent=25
      # The liveness probe does not wait much longer.
      seconds_max=20

      number_at() { od -An -j"$2" -N"$3" -tu"$3" "$1" | tr -d ' '; }

      # The marker names a file that ends with the pod, so that Primacy notices a later pod without this script.
      mark() {
        local proof=${TMPDIR:-/tmp}/primacy-keep-wal
        { echo installed >"$proof" && printf '%s\n' "$proof" installed; } >"$kept/hooks/rewind"
      }

      make_room() {
        (($(du -sB1 "$kept" | cut -f 1) * 100 > $(stat -f -c '%a * %S' "$kept") * kept_percent)) || return 0
        find "$kept" -path "$kept/rescue-*" \( -type f -mmin +$((kept_days * 24 * 60)) -o -type d -empty \) -delete \
          -printf 'primacy: deleted %p to make room\n' >&2
      }

      # The header of a recycled segment still has its former position.
      has_wal() {
        local size
        size=$(stat -c %s "$1")
        [[ $(number_at "$1" 8 8) == $(((0x${1:8:8} << 32) + 0x${1:16} * size)) ]]
      }

      # Copies a file completely or not at all. An earlier copy gets the age of the others.
      copy() {
        [[ ! -e $out/$1 ]] || { touch "$out/$1"; return; }
        ((room -= $(stat -c %s "$1"), room >= 0 && SECONDS < seconds_max)) &&
          cp --sparse=always "$1" "$out/.copy" && sync "$out/.copy" && mv "$out/.copy" "$out/$1" &&
          rm -f "$out/$1.outdated" && return
        rm -f "$out/.copy"
        echo "primacy: $1 and older WAL are not kept: there is no room or time to copy them to $out" >&2
        return 1
      }

      keep_wal() (
        umask 077
        shopt -s nullglob
        mkdir -p "$kept/hooks" || return
        mark
        [[ -f $PGDATA/global/pg_control && ! -e $PGDATA/standby.signal ]] && cd "$PGDATA/pg_wal" || return
        make_room
        # Each history has one directory, so that a restart loop does not fill the volume.
        history=$({ number_at "$PGDATA/global/pg_control" 0 8; cat /dev/null ./*.history; } | sha256sum)
        out=$kept/rescue-${history:0:16}/pg_wal
        mkdir -p "$out" || return
        # If its update failed, an earlier copy would pass for the end of the WAL.
        for file in *; do
          if [[ -e $out/$file && $file -nt $out/$file ]]; then mv "$out/$file" "$out/$file.outdated"; fi
        done
        # All copies together take at most half of the space that the server does not use. Old ones must not keep out
        # the newest segments, which get half of the free space, up to 256 MiB.
        half=$(($(stat -f -c '%a * %S' "$out") / 2))
        ((room = half - $(du -sB1 "$kept" | cut -f 1) / 2, least = half < 1 << 28 ? half : 1 << 28))
        ((room > least)) || room=$least
        for file in *.history; do copy "$file" || return; done
        for file in $(printf '%s\n' * | grep -Ex '[0-9A-F]{24}' | sort -r); do
          if has_wal "$file"; then copy "$file" || break; fi
        done
        sync "$out" "$out/.." "$kept"
      )

      # No failure keeps the server from starting.
      keep_wal
      exec "$@"
    - keep-wal
  args:
    - /opt/bitnami/scripts/postgresql-repmgr/entrypoint.sh
    - /opt/bitnami/scripts/postgresql-repmgr/run.sh
