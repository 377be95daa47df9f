# Retries a command that downloads, which may fail temporarily.
retry() {
    local attempt
    for attempt in 1 2 3; do
        "$@" && return 0
        echo "'$*' failed (attempt $attempt of 3)" >&2
    done
    return 1
}
