"""A Kubernetes cluster whose only node is the guest. Whatever need not be on a node runs outside, without emulation.

The guest is an emulated machine, and the command `guest` runs its arguments there.
"""

import contextlib
import json
import secrets
from collections.abc import Iterator
from pathlib import Path

from .commands import FAKETIME, background, eventually, shell
from .guest import GUEST_ADDRESS, HOST_ADDRESS

# The example values of docs/kubernetes.md.
HOST = "live.example.com"
MEDIA_ADDRESS = "203.0.113.7"
POD_NETWORK = "10.244.0.0/24"
DESCRIPTION = """Kubernetes has one node, the guest, with kubelet, kube-proxy and containerd. It differs from a real cluster:
  - The control plane, CoreDNS and the Ingress controller (Traefik) run outside the guest. The certificate is self-signed.
  - A route to the node stands in for the load balancers. Nothing enforces network policies or gives the autoscalers metrics.
  - PostgreSQL and Redis are those of components/in-cluster-stores, on local volumes."""
KUBELET = {
    "apiVersion": "kubelet.config.k8s.io/v1beta1",
    "kind": "KubeletConfiguration",
    "authentication": {"anonymous": {"enabled": True}, "webhook": {"enabled": False}},
    "authorization": {"mode": "AlwaysAllow"},
    "clusterDNS": [HOST_ADDRESS],
    "clusterDomain": "cluster.local",
}
IPAM = {"type": "host-local", "subnet": POD_NETWORK}
CNI = {"cniVersion": "1.0.0", "name": "pods", "plugins": [{"type": "bridge", "isDefaultGateway": True, "hairpinMode": True, "ipam": IPAM}]}


def configure() -> None:
    """The mount and the routes affect only the namespaces in which the test runs."""
    token = secrets.token_hex()
    shell(f"""cd
        # The guest's clock is behind, so the certificate is dated a day back.
        {FAKETIME}=-1d openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout tls.key -out tls.crt -subj /CN={HOST} \\
            -addext subjectAltName=DNS:{HOST},IP:{HOST_ADDRESS}
        openssl genrsa -out accounts.key
        echo {token},admin,admin,system:masters >tokens
        kubectl config set-cluster test --server https://{HOST_ADDRESS}:6443 --certificate-authority tls.crt --embed-certs
        kubectl config set-credentials test --token {token}
        kubectl config set-context test --cluster test --user test
        kubectl config use-context test
        guest 'cat >/etc/kubeconfig' <.kube/config
        printf '%s\\n' '. {{' 'kubernetes cluster.local {{' "kubeconfig $HOME/.kube/config test" '}}' '}}' >Corefile
        printf '%s\\n' '127.0.0.1 localhost' '{HOST_ADDRESS} {HOST}' >hosts
        mount --bind hosts /etc/hosts
        ip route replace {POD_NETWORK} via {GUEST_ADDRESS}
        ip route replace {MEDIA_ADDRESS} via {GUEST_ADDRESS}
        guest iptables --policy FORWARD ACCEPT""")
    shell("guest 'cat >/etc/kubelet.json'", json.dumps(KUBELET))
    shell("guest 'mkdir -p /etc/cni/net.d && cat >/etc/cni/net.d/pods.conflist'", json.dumps(CNI))


def add_volume(name: str) -> None:
    shell(f"guest mkdir -p /srv/{name}")
    anywhere = {"required": {"nodeSelectorTerms": [{"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "Exists"}]}]}}
    spec = {"capacity": {"storage": "20Gi"}, "accessModes": ["ReadWriteOnce"], "local": {"path": f"/srv/{name}"}, "nodeAffinity": anywhere}
    shell("kubectl apply -f -", json.dumps({"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": name}, "spec": spec}))


def assign_load_balancers() -> None:
    """Gives each media Service the address that it requests, as a cloud's controller would."""
    for service in json.loads(shell("kubectl -n keystone get service edge-media-udp edge-media-tcp -o json"))["items"]:
        status = json.dumps({"status": {"loadBalancer": {"ingress": [{"ip": service["spec"]["loadBalancerIP"]}]}}})
        shell(f"kubectl -n keystone patch service {service['metadata']['name']} --subresource status --type merge --patch '{status}'")


@contextlib.contextmanager
def running(*images: str) -> Iterator[None]:
    """`images` are copied from Docker, in addition to the stand-ins for a registry's images."""
    home = Path.home()
    configure()
    load = "ctr --namespace k8s.io images import"
    shell(f"guest '{load} /stand-ins.tar && docker save {' '.join(images)} | {load} -'")
    api = f"""kube-apiserver --etcd-servers http://127.0.0.1:2379 --advertise-address {HOST_ADDRESS} --service-cluster-ip-range 10.96.0.0/16 \\
        --tls-cert-file ~/tls.crt --tls-private-key-file ~/tls.key --token-auth-file ~/tokens --authorization-mode RBAC \\
        --service-account-issuer test --service-account-key-file ~/accounts.key --service-account-signing-key-file ~/accounts.key \\
        --kubelet-preferred-address-types InternalIP"""
    controller = "--kubeconfig ~/.kube/config --leader-elect=false --secure-port 0"
    with contextlib.ExitStack() as stack:
        stack.enter_context(background("etcd", "etcd --data-dir ~/etcd"))
        stack.enter_context(background("kube-apiserver", api))
        eventually(lambda: shell("kubectl get --raw /readyz"))
        for name, command in {
            "kube-controller-manager": f"kube-controller-manager {controller} --flex-volume-plugin-dir ~/plugins --node-monitor-grace-period 10m",
            "kube-scheduler": f"kube-scheduler {controller}",
            "coredns": "coredns -conf ~/Corefile",
            "traefik": f"env KUBECONFIG={home}/.kube/config traefik --providers.kubernetesingress --global.checknewversion=false"
            " --entrypoints.https.address=:443 --entrypoints.https.http.tls",
            "kubelet": f"guest kubelet --kubeconfig /etc/kubeconfig --config /etc/kubelet.json --node-ip {GUEST_ADDRESS} --housekeeping-interval 1m",
            "kube-proxy": f"guest kube-proxy --kubeconfig /etc/kubeconfig --cluster-cidr {POD_NETWORK}",
        }.items():
            stack.enter_context(background(name, command))
        # PostgreSQL and Redis each claim one.
        add_volume("first")
        add_volume("second")
        eventually(lambda: shell("kubectl wait --for condition=Ready node/guest"))
        yield
