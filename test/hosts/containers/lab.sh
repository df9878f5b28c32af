#!/usr/bin/env bash
# The lab of ../../kubernetes/lab.sh with Debian's Podman and Docker in place of Kubernetes. A machine has etcdctl, but
# etcd only in the image /srv/lab/images/etcd-lab.tar, which has no shell. Environment of `run`: ETCD_BIN and NODE.
#
# Unlike production: no resource limits and no keyrings, and Docker makes no firewall rules.

# shellcheck source=../../kubernetes/lab.sh
. "$(dirname "$0")/../../kubernetes/lab.sh"

add_software() {
  local root=$1
  mkdir -p "$SCRATCH"/shared/{images,bin}
  make_container_image etcd:lab '' "$ETCD_BIN/etcd"
  share_checkout
  mount --bind -o ro "$ETCD_BIN" "$SCRATCH/shared/bin"
  rm -rf "$root"/usr/{,local/}bin/{etcd,etcdctl,etcdutl} "$root"/usr/local/bin/{docker,containerd,runc}* \
    "$root"/lib/systemd/system/etcd.service "$root"/etc/{init.d/{etcd,docker},rc?.d/*{etcd,docker},resolv.conf} "$root"/root/.docker
  sed -i '/^etcd:/d' "$root"/etc/{passwd,shadow,group,gshadow}
  ln -s /srv/lab/bin/etcdctl "$root/usr/bin/etcdctl"
  touch "$root/etc/resolv.conf"
  cp -r --preserve=mode "$(dirname "$0")/host/." "$root/etc/"
}

# Images and volumes are on a disk, because an overlay cannot lie on an overlay.
prepare_machine() { # MACHINE ADDRESS ROOT
  rm -rf "/run/disk/$1"
  mkdir -p "/run/disk/$1"/{containers,docker,etcd}
  ip netns exec "$1" sh -c 'echo 1 >/proc/sys/net/ipv4/ip_forward'
}

binds_of() { # MACHINE
  local name
  for name in containers docker etcd; do echo "--bind=/run/disk/$1/$name:/var/lib/$name"; done
}

main "$@"
