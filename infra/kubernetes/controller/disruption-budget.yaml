# A drain evicts one controller at a time.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: rollcall
spec:
  maxUnavailable: 1
  # Before the app exists, neither pod is ready. They must not block a drain then.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      app: rollcall
