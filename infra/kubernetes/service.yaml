# This headless Service lists the cluster's nodes. It does not load-balance: use another Service for that.
apiVersion: v1
kind: Service
metadata:
  name: app-mesh
spec:
  clusterIP: None
  # A node becomes ready only after it has connected to its peers, so they must be able to find it before it is ready.
  publishNotReadyAddresses: true
  selector:
    app: app
  ports:
    - name: epmd
      port: 4369
