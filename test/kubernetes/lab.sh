#!/usr/bin/env bash
# The lab of ../hosts/lab.sh, with its commands, for Kubernetes: each machine has containerd, a kubelet, kubeadm and
# kubectl, and no etcd program. The images are made here, so no registry is needed. Driven by kubernetes-lab.ts.
#
# Environment of `run`: KUBERNETES_BIN and ETCD_BIN (directories with the programs), NODE (this machine's).
# NEXT_ETCD_BIN adds the images of that etcd and of haproxy.
#
# A kubelet and a container runtime change what they can reach. So the lab also has its own cgroup namespace, and sees
# only its branch of the cgroup2 tree. /proc/sys is read-only on the machines, and the bridge has no way out.
#
# Unlike production: no resource limits, kube-proxy or DNS, and no traffic between pods of two machines.
# shellcheck source=../hosts/lab.sh
. "$(dirname "${BASH_SOURCE[0]}")/../hosts/lab.sh"

cgroup_trees() { findmnt -nro TARGET -t cgroup2 | sed -n 1p; }

become_lab() {
  echo "$BASHPID" >"$(cgroup_trees)/$(basename "$SCRATCH")/cgroup.procs"
  exec unshare --cgroup -- "$@"
}

prepare_lab() {
  umount -R /sys/fs/cgroup
  mount -t cgroup2 cgroup2 /sys/fs/cgroup
  # The scratch directory before memory covers it. etcd's data belongs on a disk, or the doctor warns.
  mkdir /run/disk
  mount --bind "$SCRATCH" /run/disk
}

# An archive with one layer, as `docker save` writes it. The first program is the default command.
make_container_image() { # NAME:TAG ARGUMENTS_AS_JSON PROGRAM...
  local work=$SCRATCH/container-image sum
  mkdir -p "$work/root/usr/local/bin"
  cp -L "${@:3}" "$work/root/usr/local/bin/"
  # The programs of conda-forge need the loader, and those of Debian need their libraries.
  case $3 in /usr/sbin/*) ldd "$3" ;; *) ldd /bin/sleep ;; esac | grep -o '/[^ ]*' | xargs cp -L --parents -t "$work/root"
  tar -C "$work/root" -cf "$work/layer.tar" .
  sum=$(openssl dgst -sha256 -r "$work/layer.tar")
  cat >"$work/config.json" <<E
{"architecture": "$(dpkg --print-architecture)", "os": "linux",
 "config": {"Env": ["PATH=/usr/local/bin", "GOGC=400"], "Cmd": ["$(basename "$3")"$2]},
 "rootfs": {"type": "layers", "diff_ids": ["sha256:${sum%% *}"]}}
E
  echo "[{\"Config\": \"config.json\", \"RepoTags\": [\"localhost/lab/$1\"], \"Layers\": [\"layer.tar\"]}]" >"$work/manifest.json"
  tar -C "$work" -cf "$SCRATCH/shared/images/${1/:/-}.tar" manifest.json config.json layer.tar
  rm -rf "$work"
}

# For tests that run on a machine. Node is not on its PATH, and the checkout itself stays unchanged.
share_checkout() {
  local shared=$SCRATCH/shared
  mkdir -p "$shared/checkout" "$SCRATCH"/checkout-{upper,work}
  touch "$shared/node"
  mount --bind -o ro "$NODE" "$shared/node"
  mount -t overlay checkout -o "lowerdir=$CHECKOUT,upperdir=$SCRATCH/checkout-upper,workdir=$SCRATCH/checkout-work" "$shared/checkout"
}

add_software() {
  local root=$1 shared=$SCRATCH/shared name
  mkdir -p "$shared"/{images,bin}
  "$KUBERNETES_BIN/kubeadm" version -o short >"$shared/kubernetes-version"
  "$ETCD_BIN/etcd" --version | sed -n 's/^etcd Version: //p' >"$shared/etcd-version"
  make_container_image pause:3.10.1 ', "infinity"' /bin/sleep
  make_container_image "etcd:$(<"$shared/etcd-version")-0" '' "$ETCD_BIN"/{etcd,etcdctl,etcdutl}
  for name in kube-apiserver kube-controller-manager kube-scheduler; do
    make_container_image "$name:$(<"$shared/kubernetes-version")" '' "$KUBERNETES_BIN/$name"
  done
  if [ -n "${NEXT_ETCD_BIN:-}" ]; then
    "$NEXT_ETCD_BIN/etcd" --version | sed -n 's/^etcd Version: //p' >"$shared/next-etcd-version"
    make_container_image "etcd:$(<"$shared/next-etcd-version")-0" '' "$NEXT_ETCD_BIN"/{etcd,etcdctl,etcdutl}
    make_container_image haproxy:lab ', "-f", "/usr/local/etc/haproxy/haproxy.cfg"' /usr/sbin/haproxy
  fi
  share_checkout
  mount --bind -o ro "$KUBERNETES_BIN" "$shared/bin"

  rm -rf "$root"/usr/{,local/}bin/{etcd,etcdctl,etcdutl} "$root"/lib/systemd/system/etcd.service \
    "$root"/etc/{init.d/etcd,default/etcd,rc?.d/*etcd,cni,containerd,haproxy,rc?.d/*haproxy,kubernetes,hosts,resolv.conf} "$root"/var/lib/kubelet "$root/root/.kube"
  sed -i '/^etcd:/d' "$root"/etc/{passwd,shadow,group,gshadow}
  for name in kubelet kubeadm kubectl; do ln -sf "/srv/lab/bin/$name" "$root/usr/bin/$name"; done
  cp -r --preserve=mode "$(dirname "$0")/node/." "$root/etc/"
  mkdir -p "$root"/etc/{kubernetes/manifests,systemd/system/multi-user.target.wants} "$root/root/.kube"
  for name in containerd kubelet; do ln -s "../$name.service" "$root/etc/systemd/system/multi-user.target.wants/"; done
  ln -s /etc/kubernetes/admin.conf "$root/root/.kube/config"
  touch "$root/etc/resolv.conf"
}

prepare_machine() { # MACHINE ADDRESS ROOT
  rm -rf "/run/disk/$1"
  mkdir -m 700 "/run/disk/$1" "$SCRATCH/machines/$1/containerd"
  # kubeadm wants both. The route ends at the bridge, and the setting is that of the machine's network namespace.
  ip -n "$1" route replace default via "$network.1"
  ip netns exec "$1" sh -c 'echo 1 >/proc/sys/net/ipv4/ip_forward'
}

# containerd makes overlays, which cannot lie on an overlay.
binds_of() { # MACHINE
  printf '%s\n' "--bind=$SCRATCH/machines/$1/containerd:/var/lib/containerd" "--bind=/run/disk/$1:/var/lib/etcd"
}

become_machine() { # MACHINE systemd-nspawn ARGUMENT...
  local group=/sys/fs/cgroup/$1 binds
  mapfile -t binds < <(binds_of "$1")
  # The groups of the pods of its former life.
  [ ! -e "$group" ] || find "$group" -depth -type d -exec rmdir {} + || true
  mkdir -p "$group"
  echo "$BASHPID" >"$group/cgroup.procs"
  # runc needs bpf() for its device filter, and the network plugins change the machine's own network.
  exec nsenter --cgroup=/proc/1/ns/cgroup -- "$2" --system-call-filter=bpf --capability=CAP_NET_ADMIN \
    "${binds[@]}" --bind="$SCRATCH/shared:/srv/lab" "${@:3}"
}

[ "${BASH_SOURCE[0]}" != "$0" ] || main "$@"
