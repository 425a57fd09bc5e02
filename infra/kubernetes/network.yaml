# Anyone who can reach a node's distribution port and has the cookie can run code on that node. This policy allows only the
# cluster's own pods to connect to it. All other ports stay open. The policy has no effect if the network plugin does not support policies.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: app-mesh
spec:
  podSelector:
    matchLabels:
      app: app
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels:
              app: app
      ports:
        - port: 4369 # epmd
        - { port: 9100, endPort: 9109 } # the ports of ERL_FLAGS in deployment.yaml
    - ports:
        - { port: 1, endPort: 4368 }
        - { port: 4370, endPort: 9099 }
        - { port: 9110, endPort: 65535 }
        - { protocol: UDP, port: 1, endPort: 65535 }
