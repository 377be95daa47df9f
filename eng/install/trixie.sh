# shellcheck shell=bash
# Runs apt-get for Debian 13 with all of its state in the current directory, so that the system does not change.
apt_trixie() {
    mkdir -p lists/partial cache/archives/partial
    local keyring=/usr/share/keyrings/debian-archive-keyring.gpg
    echo "deb [signed-by=$keyring] http://deb.debian.org/debian trixie main" >sources.list
    apt-get -qq -o "Dir::Etc::SourceList=$PWD/sources.list" -o Dir::Etc::SourceParts=/dev/null \
        -o "Dir::State::Lists=$PWD/lists" -o Dir::State::status=/dev/null -o "Dir::Cache=$PWD/cache" \
        -o Debug::NoLocking=true -o Acquire::Languages=none -o Acquire::Retries=5 \
        -o "APT::Sandbox::User=$(id -un)" "$@" >&2
}
