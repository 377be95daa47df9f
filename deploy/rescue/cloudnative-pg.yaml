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
    - op: add
      path: /spec/env
      value:
        - name: PATH
          value: "/projected/primacy:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin\
            :/usr/lib/postgresql/19/bin:/usr/lib/postgresql/18/bin:/usr/lib/postgresql/17/bin\
            :/usr/lib/postgresql/16/bin:/usr/lib/postgresql/15/bin:/usr/lib/postgresql/14/bin:/usr/lib/postgresql/13/bin"
  wrapper: |
    #!/bin/bash
    kept=$PGDATA.rescue
    # The pod cannot know whether Primacy has fetched a copy. It deletes one only before it makes a new one, after
    # this time, and if all copies are larger than this share of the free space.
    kept_days=7
    kept_percent=25
    seconds_max=60

    # The marker names a link that ends with the pod, so that Primacy notices a later pod without this script.
    mark() {
      local proof=${TMPDIR:-/tmp}/primacy-keep-wal
      mkdir -p "$kept/hooks" "${proof%/*}" && ln -sf "${0%/*}/pg_rewind" "$proof" &&
        printf '%s\n' "$proof" keep_wal >"$kept/hooks/rewind"
    }

    make_room() {
      (($(du -sB1 "$kept" | cut -f 1) * 100 > $(stat -f -c '%a * %S' "$kept") * kept_percent)) || return 0
      find "$kept" -path "$kept/rescue-*" \( -type f -mmin +$((kept_days * 24 * 60)) -o -type d -empty \) -delete \
        -printf 'primacy: deleted %p to make room\n'
    }

    # The header of a recycled segment still has its former position.
    has_wal() {
      (($(od -An -j8 -N8 -td8 "$1") == (0x${1:8:8} << 32) + 0x${1:16} * $(stat -c %s "$1")))
    }

    # Copies a file completely or not at all.
    copy() {
      [[ ! -e $out/$1 ]] || return 0
      ((room -= $(stat -c %s "$1"), room >= 0 && SECONDS < seconds_max)) &&
        cp --sparse=always "$1" "$out/.copy" && sync "$out/.copy" && mv "$out/.copy" "$out/$1" && return
      rm -f "$out/.copy"
      echo "primacy: $1 and older WAL are not kept: there is no room or time to copy them to $out"
      return 1
    }

    keep_wal() {
      # The operator also calls pg_rewind after a switchover.
      [[ $(LC_ALL=C timeout 10 "$real" --dry-run "$@" 2>&1) != *diverged*'no rewind required'* ]] || return
      # Each run of the server has one directory. So a rewind that is repeated neither fills the volume, nor replaces
      # the copy by files that its first attempt has changed. That attempt may have deleted postmaster.opts already.
      started=$(date -ur "$PGDATA/postmaster.opts" +%Y%m%d-%H%M%S) || return
      out=$kept/rescue-$started/pg_wal
      [[ ! -e ${out%/*}/done ]] && cd "$PGDATA/pg_wal" && mkdir -p "$kept" || return
      make_room
      mkdir -p "$out" || return
      # All copies together take at most half of the space that the server does not use. Old ones must not keep out
      # the newest segments, which get half of the free space, up to 256 MiB.
      half=$(($(stat -f -c '%a * %S' "$out") / 2))
      ((room = half - $(du -sB1 "$kept" | cut -f 1) / 2, least = half < 1 << 28 ? half : 1 << 28))
      ((room > least)) || room=$least
      shopt -s nullglob
      for file in *.history; do copy "$file" || return; done
      for file in $(printf '%s\n' * | grep -Ex '[0-9A-F]{24}' | sort -r); do
        if has_wal "$file"; then copy "$file" || break; fi
      done
      touch "$out/../done" && sync "$out" "$out/.." "$kept" && echo "primacy: the WAL is kept in $out"
    }

    for real in $(type -aP "${0##*/}"); do
      [[ ! $real -ef $0 ]] || continue
      # No failure keeps the real program from running.
      (umask 077 && if [[ ${0##*/} == pg_rewind ]]; then keep_wal "$@"; else mark; fi) >&2 </dev/null
      exec "$real" "$@"
    done
    echo "primacy: ${0##*/} is not in $PATH. Add the directory of PostgreSQL's programs to PATH in spec.env" >&2
    exit 127
