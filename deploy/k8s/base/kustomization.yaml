# What every cluster has. Secrets are not in the tree: deploy/k8s/make-secrets.sh prints them (docs/kubernetes.md).
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: keystone
labels:
  - pairs: { app.kubernetes.io/part-of: keystone }
resources:
  - namespace.yaml
  - control-api.yaml
  - edge-gateway.yaml
  - srs.yaml
  - web.yaml
  - migrate.yaml
  - ingress.yaml
  - network-policies.yaml
configMapGenerator:
  - name: keystone
    envs: [settings.env]
  - name: caddy
    files: [Caddyfile]
  - name: srs
    files: [srs.conf]
images:
  - { name: keystone-app, newTag: latest }
  - { name: keystone-web, newTag: latest }
