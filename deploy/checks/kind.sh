#!/bin/sh
# Installs the chart on a kind cluster of its own, publishes, and upgrades while an HLS viewer decodes. Needs Docker, kind, Helm, kubectl, jq and ffmpeg.
set -eu
cd "$(dirname "$0")/../.."
work=$(mktemp -d) pids=
export KUBECONFIG="$work/kubeconfig"
# shellcheck disable=SC2086 # a list of process IDs
finish() { kill $pids 2>/dev/null || true; kind delete cluster --name keystone-check; rm -rf "$work"; }
trap finish EXIT
k() { kubectl -n keystone "$@"; }
wait_for() { timeout 180 sh -c "until $1; do sleep 1; done"; }
frames() { sed -n 's/^frame=//p' "$work/progress" | tail -n 1; }

docker build -t keystone-app:check -f Dockerfile.app .
docker build -t keystone-web:check --build-context docs=docs web
kind create cluster --name keystone-check --wait 3m
kind load docker-image --name keystone-check keystone-app:check keystone-web:check
node=$(kubectl get nodes -o jsonpath='{.items[0].status.addresses[?(@.type=="InternalIP")].address}')
kubectl create namespace keystone
NODES=2 deploy/k8s/make-secrets.sh | kubectl create -f -
k apply -f deploy/k8s/components/in-cluster-stores/stores.yaml
deploy() {
    helm -n keystone upgrade --install keystone deploy/helm/keystone --set "host=$node.example.com,media.address=$node,ingress.enabled=false" \
        --set images.app=keystone-app:check,images.web=keystone-web:check,srs.replicas=2,settings.REDIS_ADDR=redis:6379 \
        --set srs.resources.requests.cpu=100m,edge.resources.requests.cpu=100m,control.resources.requests.cpu=100m \
        --set settings.EDGE_DRAIN_DEADLINE_SECONDS=40 "$@"
    for workload in $(k get deployments -o name); do k rollout status --timeout=10m "$workload"; done
}
deploy
k expose service caddy --name caddy-check --type NodePort --port 80 --target-port http
http=http://$node:$(k get service caddy-check -o jsonpath='{.spec.ports[0].nodePort}')
rtmp=rtmp://$node:$(k get service edge-media-tcp -o jsonpath='{.spec.ports[?(@.name=="rtmp")].nodePort}')

password=$(od -An -N16 -tx1 /dev/urandom | tr -d ' \n')
echo "$password" | k exec -i deploy/control-api -- control-api admin create --email admin@example.com --password-stdin
wait_for "curl -fso /dev/null $http/api/v1/site"
token=$(curl -fsS "$http/api/v1/auth/login" --json "{\"email\": \"admin@example.com\", \"password\": \"$password\"}" | jq -er .access_token)
curl -fsS "$http/api/v1/streams" -H "Authorization: Bearer $token" --json '{"title": "Upgrade", "visibility": "public"}' >"$work/stream"
playlist=$http/live/$(jq -er .stream.id "$work/stream").m3u8
# Like any encoder, it reconnects when its edge is replaced.
while :; do
    ffmpeg -v error -nostdin -t 900 -re -f lavfi -i testsrc2=s=320x180:r=25 -c:v libx264 -preset ultrafast -g 25 \
        -f flv "$rtmp/live/$(jq -er .stream_key "$work/stream")" || sleep 1
done &
pids=$!
wait_for "curl -fso /dev/null $playlist"
ffmpeg -v error -nostdin -i "$playlist" -progress "$work/progress" -f null - &
pids="$pids $!"
wait_for "grep -qs '^frame=[1-9]' $work/progress"

old=$(k get pods -l app.kubernetes.io/name=edge-gateway -o name)
deploy --set settings.SITE_NAME=Upgraded
# shellcheck disable=SC2086 # a list of pods
k wait --for=delete --timeout=5m $old
wanted=$(($(frames) + 250))
wait_for "[ \$(sed -n 's/^frame=//p' $work/progress | tail -n 1) -ge $wanted ]"
echo "the viewer has decoded $(frames) frames, 250 of them after the last old edge was gone"
