#!/usr/bin/env bash
# Runs test/hosts/installers.test.ts on Debian 11: polkit 0.105 and systemd 247. Needs root and debootstrap.
#
#   tools/matrix/debian-11.sh ETCD_DIRECTORY
#
# Debian 11 has etcd 3.3, which is too old. ETCD_DIRECTORY has static programs of a newer one, such as those of
# `npm run test:matrix`. The root file system stays in the cache for the next run.
set -euo pipefail

etcd=$(realpath "${1:?name a directory with etcd and etcdctl}")
root=${XDG_CACHE_HOME:-$HOME/.cache}/etcd-lifeboat/debian-11
if [ ! -d "$root" ]; then
  rm -rf "$root.new"
  mkdir -p "$root.new"
  debootstrap --variant=minbase --include=systemd-sysv,dbus,libpam-systemd,policykit-1,etcd-server,procps \
    bullseye "$root.new" http://deb.debian.org/debian
  rm -f "$root.new"/etc/systemd/system/{multi-user.target.wants/etcd,etcd2}.service
  ln -s /dev/null "$root.new/etc/systemd/system/getty.target"
  mv "$root.new" "$root"
fi
install -m 755 "$etcd/etcd" "$etcd/etcdctl" "$root/usr/bin/"
cd "$(dirname "$0")/../.."
LIFEBOAT_HOST_ROOT=$root npm run test:hosts -- installers
