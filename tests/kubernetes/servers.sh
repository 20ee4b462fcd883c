#!/bin/bash
# SPDX-License-Identifier: BSD-3-Clause
# servers.sh HOST: starts Kubernetes and PostgreSQL for machine.sh, and waits until they are ready.
set -euo pipefail
[ "$PWD" = /run/cluster ] || { echo "servers.sh runs only inside run.sh" && exit 2; }
host=$1

start() { "$@" >"/var/log/$1.log" 2>&1 & }
await() {
  local deadline=$((SECONDS + 300))
  until "$@" >/dev/null 2>&1; do
    [ $SECONDS -lt $deadline ] || { echo "timed out: $*; see build/kubernetes/log" && exit 1; }
    sleep 1
  done
}

# The role `coppice` needs a password, and the role `trusted` does not.
postgresql() {
  local as_nobody=(setpriv --reuid nobody --regid nogroup --clear-groups)
  install -d -o nobody database
  "${as_nobody[@]}" initdb --username trusted --no-sync database
  printf 'host all %s samenet %s\n' trusted trust coppice scram-sha-256 >database/pg_hba.conf
  exec "${as_nobody[@]}" postgres -D database -h "$host" -k '' -c dynamic_shared_memory_type=sysv
}

token=$(openssl rand -hex 16)
echo "$token,admin,1,system:masters" >tokens.csv
install -m 600 /dev/stdin kubeconfig <<END
apiVersion: v1
kind: Config
current-context: test
clusters:
  - name: test
    cluster: {server: "https://$host:6443", certificate-authority: $PWD/certs/apiserver.crt}
users: [{name: admin, user: {token: "$token"}}]
contexts: [{name: test, context: {cluster: test, user: admin}}]
END
openssl genrsa -out accounts.key 2048 2>/dev/null
echo "maxOpenFiles: $(ulimit -Hn)" >>kubelet.yaml

start postgresql
start etcd --data-dir etcd
start containerd --config containerd.toml
start kube-apiserver --etcd-servers http://127.0.0.1:2379 --bind-address "$host" \
  --advertise-address "$host" --cert-dir certs --token-auth-file tokens.csv \
  --authorization-mode RBAC --service-account-key-file accounts.key \
  --service-account-signing-key-file accounts.key --service-account-issuer "https://$host:6443" \
  --service-cluster-ip-range 10.96.0.0/16 --kubelet-preferred-address-types InternalIP
await kubectl get --raw /readyz
await ctr version

common=(--kubeconfig kubeconfig --leader-elect=false --secure-port 0)
start kube-controller-manager "${common[@]}" --service-account-private-key-file accounts.key \
  --root-ca-file certs/apiserver.crt --flex-volume-plugin-dir /var/lib/volume-plugins
start kube-scheduler "${common[@]}"
start kubelet --kubeconfig kubeconfig --config kubelet.yaml --node-ip "$host"
# The zeros keep kube-proxy from changing the machine's connection tracking.
start kube-proxy --kubeconfig kubeconfig --proxy-mode iptables --cluster-cidr 10.244.0.0/24 \
  --oom-score-adj 0 --conntrack-max-per-core 0 --conntrack-tcp-timeout-established 0 \
  --conntrack-tcp-timeout-close-wait 0
start coredns -conf Corefile
await kubectl wait --for condition=Ready node/machine
await kubectl get serviceaccount default
await pg_isready --host "$host" --username trusted --dbname postgres
