# Connects the pods of an app to each other, and leaves them as they are. Change the names and the image, and apply this folder:
# kubectl apply -k <folder>
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
# The namespace of the app, because rollcall reads its secret. The RoleBinding needs it too, to refer to the ServiceAccount.
namespace: default
resources:
  - rbac.yaml
  - network.yaml
  - statefulset.yaml
  - disruption-budget.yaml
# The ConfigMap's name ends with a hash of its content, so a changed config starts an update.
configMapGenerator:
  - name: rollcall
    files:
      - rollcall.yaml
