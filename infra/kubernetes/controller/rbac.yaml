# The minimum permissions for the kubernetes source.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: rollcall
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: rollcall
rules:
  - apiGroups: [""]
    resources: [pods]
    verbs: [list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: rollcall
subjects:
  - kind: ServiceAccount
    name: rollcall
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: rollcall
