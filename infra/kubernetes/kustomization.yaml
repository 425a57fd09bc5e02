# An Elixir release with a rollcall sidecar in each pod. Change the names and the images, create the cookie, and apply:
#
#   kubectl create secret generic app-cookie --from-literal=cookie="$(openssl rand -hex 32)"
#   kubectl apply -k infra/kubernetes
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
# The RoleBinding needs it too, to refer to the ServiceAccount.
namespace: default
resources:
  - rbac.yaml
  - service.yaml
  - network.yaml
  - deployment.yaml
# The ConfigMap's name ends with a hash of its content, so a changed config starts a rollout.
configMapGenerator:
  - name: app-rollcall
    files:
      - rollcall.yaml
