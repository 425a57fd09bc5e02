# The minimum permissions for the kubernetes source. With `resource: pods`, use apiGroups [""] and resources [pods]. With
# `resource: endpoints`, use apiGroups [""] and resources [endpoints]. With `watch: false`, the watch verb is not needed.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: app
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: app-rollcall
rules:
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices]
    verbs: [list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: app-rollcall
subjects:
  - kind: ServiceAccount
    name: app
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: app-rollcall
