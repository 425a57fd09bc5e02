# Two rollcall controllers that connect an app's pods without modifying them. Change the names and the image, and apply this directory:
# kubectl apply -k <directory>
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
# The app's namespace, because rollcall reads the app's Secret. The RoleBinding needs it too, to refer to the ServiceAccount.
namespace: default
resources:
  - rbac.yaml
  - network.yaml
  - statefulset.yaml
  - disruption-budget.yaml
# The ConfigMap's name ends with a hash of its content, so a changed config starts a rollout.
configMapGenerator:
  - name: rollcall
    files:
      - rollcall.yaml
