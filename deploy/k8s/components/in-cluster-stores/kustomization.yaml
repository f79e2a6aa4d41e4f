# Postgres and Redis inside, for where no managed ones are: one pod each with a volume. Back them up (docs/backups.md).
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources: [stores.yaml]
