# Everything that is HTTP. Event streams and HTTP-FLV stay open for long, and HLS requests block for seconds:
# raise your controller's timeouts, as here for ingress-nginx.
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: keystone
  annotations:
    nginx.ingress.kubernetes.io/proxy-read-timeout: "3600"
    nginx.ingress.kubernetes.io/proxy-buffering: "off"
    nginx.ingress.kubernetes.io/proxy-body-size: 1m
spec:
  tls:
    - hosts: [keystone.example.com]
      secretName: keystone-tls
  rules:
    - host: keystone.example.com
      http:
        paths:
          - path: /
            pathType: Prefix
            backend: { service: { name: caddy, port: { name: http } } }
