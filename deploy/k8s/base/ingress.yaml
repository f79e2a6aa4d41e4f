# Generated from deploy/helm/keystone by deploy/helm/generate.sh. Change it in an overlay.
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: keystone
  annotations:
    nginx.ingress.kubernetes.io/proxy-body-size: 1m
    nginx.ingress.kubernetes.io/proxy-buffering: "off"
    nginx.ingress.kubernetes.io/proxy-read-timeout: "3600"
spec:
  tls:
    - hosts: ["keystone.example.com"]
      secretName: keystone-tls
  rules:
    - host: "keystone.example.com"
      http:
        paths:
          - path: /
            pathType: Prefix
            backend: { service: { name: caddy, port: { name: http } } }
