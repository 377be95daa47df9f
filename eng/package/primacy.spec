# Packs files that were built before, for any architecture.
%global debug_package %{nil}
%global __os_install_post %{nil}
%global _binary_payload w6.gzdio

Name:     primacy
Version:  %{release_version}
Release:  1
Summary:  Monitoring of PostgreSQL clusters for a second primary
License:  Apache-2.0
# OpenSSL is loaded at run time, so that it is not found in the program.
Requires: openssl-libs
Recommends: libunistring
Requires(pre): shadow-utils, findutils
# rpm 4.19 and later require the group of /etc/primacy, which is created before the installation.
Provides: group(primacy)
Recommends: ca-certificates

%description
Primacy alerts within a second when a PostgreSQL cluster has two primaries. It shows which one to keep, where their
histories fork, and what each has written.

%install
mkdir -p %{buildroot}/usr %{buildroot}/etc/primacy
cp -a %{tree}/. %{buildroot}/usr

%pre
if ! getent passwd primacy >/dev/null; then
    useradd --system --user-group --no-create-home --home-dir /var/lib/primacy --shell /sbin/nologin primacy
    # Before there was this group, 'primacy init' in a checkout has written its files for root alone.
    [ ! -e /etc/primacy/primacy.yaml ] || find /etc/primacy -maxdepth 1 -type f -user root -group root -perm 600 \
        \( -name primacy.yaml -o -name '*.password' -o -name '*.token' -o -name catch-up.pem \) \
        -exec chgrp primacy {} \; -exec chmod 640 {} \;
fi

%post
if [ -d /run/systemd/system ]; then
    systemctl daemon-reload
    systemctl try-restart primacy.service 'primacy-guard-watch-*.service'
fi
# $1 is 2 in an upgrade. A member has no configuration, and needs these hints only once.
if [ "$1" = 1 ] && [ ! -e /etc/primacy/primacy.yaml ]; then
    echo "On the host that watches, run as root: primacy init 'host=PRIMARY user=postgres' --apply"
    echo "On a member under Patroni or repmgr, run as root: primacy hooks install"
    echo "To write /etc/primacy/primacy.yaml yourself, see /usr/share/primacy/primacy.example.yaml"
fi

%preun
if [ "$1" = 0 ] && [ -d /run/systemd/system ]; then
    # A hold outlasts its guard, and only a person knows whether it may end.
    systemctl stop 'primacy-guard-watch-*.service'
    for file in /etc/systemd/system/primacy-guard-watch-*.service; do
        [ -e "$file" ] || continue
        data=$(sed -n 's/^X-DataDirectory=//p' "$file")
        if grep -qsE "^synchronous_standby_names = '.*primacy_(hold|fence_guard)" "${data}postgresql.auto.conf"; then
            for unit in /etc/systemd/system/primacy-guard-watch-*.service; do
                systemctl start "${unit##*/}"
            done
            echo "The guard makes commits wait, and nothing would end that after its removal." >&2
            echo "If no other member was promoted, first run: primacy guard -D '$data' --release" >&2
            exit 1
        fi
    done
    systemctl disable --now primacy.service
fi

%postun
if [ -d /run/systemd/system ]; then
    systemctl daemon-reload
fi

%files
%attr(750, root, primacy) %dir /etc/primacy
/usr/bin/primacy
/usr/bin/primacy-lab
/usr/bin/kubectl-primacy
/usr/lib/systemd/system/primacy.service
/usr/share/bash-completion/completions/primacy
/usr/share/doc/primacy
/usr/share/fish/vendor_completions.d/primacy.fish
/usr/share/man/man1/primacy.1.gz
/usr/share/primacy
/usr/share/zsh/site-functions/_primacy
