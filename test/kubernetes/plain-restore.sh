#!/usr/bin/env bash
# One node's part of a restore without etcd-lifeboat, to compare the time. It takes the agent's short cuts: it kills
# the control plane, and makes the kubelet forget its delay after crashes. It verifies nothing, and cannot resume.
set -euo pipefail
cd /etc/kubernetes/manifests
pki=/etc/kubernetes/pki/etcd
control_plane=(kube-apiserver kube-controller-manager kube-scheduler)

until_gone() { while pgrep --full "$1" >/dev/null; do sleep 0.1; done; }
until_ok() {
  until (exec 3<>"/dev/tcp/127.0.0.1/$1" && printf 'GET /readyz HTTP/1.0\r\n\r\n' >&3 && grep -q '200 OK' <&3) 2>/dev/null; do
    sleep 0.1
  done
}

case $1 in
  tools) tar -xOf "/srv/lab/images/etcd-$(</srv/lab/etcd-version)-0.tar" layer.tar | tar -x -C /root --strip-components=4 ./usr/local/bin ;;
  save)
    /root/etcdctl --cacert $pki/ca.crt --cert $pki/healthcheck-client.crt --key $pki/healthcheck-client.key \
      --endpoints https://127.0.0.1:2379 snapshot save /root/plain.db
    ;;
  stage) # PEER_URL INITIAL_CLUSTER
    /root/etcdutl snapshot restore /root/plain.db --name "$(hostname)" --initial-advertise-peer-urls "$2" \
      --initial-cluster "$3" --initial-cluster-token plain --bump-revision 1000000000 --mark-compacted \
      --data-dir /var/lib/etcd/plain
    ;;
  stop-control-plane)
    for name in "${control_plane[@]}"; do mv "$name.yaml" /root/; done
    pkill -KILL --full '^kube-' || true
    until_gone '^kube-'
    ;;
  stop-etcd)
    mv etcd.yaml /root/
    until_gone '^etcd --'
    ;;
  start-etcd)
    rm -rf /var/lib/etcd/member
    mv /var/lib/etcd/plain/member /var/lib/etcd/
    rmdir /var/lib/etcd/plain
    sed -i '0,/^  annotations:/s//&\n    restored: plain/' /root/etcd.yaml
    mv /root/etcd.yaml .
    until_ok 2381
    ;;
  start-control-plane)
    for name in "${control_plane[@]}"; do mv "/root/$name.yaml" .; done
    until kubectl --server "https://$2:6443" get --raw /readyz >/dev/null 2>&1; do sleep 0.5; done
    ;;
esac
