apiVersion: apps/v1
kind: Deployment
metadata:
  name: app
spec:
  replicas: 3
  # A new pod that cannot join the cluster, for example because of a wrong cookie, never becomes ready. The rollout then stops, and all old
  # pods keep running.
  strategy:
    rollingUpdate: { maxUnavailable: 0, maxSurge: 1 }
  selector:
    matchLabels:
      app: app
  template:
    metadata:
      labels:
        app: app
    spec:
      serviceAccountName: app
      securityContext:
        runAsNonRoot: true
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: app
          image: registry.example.com/app:1.0.0
          env: &node
            - name: POD_IP
              valueFrom:
                fieldRef:
                  fieldPath: status.podIP
            # The kubernetes source derives the same name from the pod's address.
            - name: RELEASE_NODE
              value: app@$(POD_IP)
            - name: RELEASE_DISTRIBUTION
              value: name
            - name: RELEASE_COOKIE
              valueFrom:
                secretKeyRef:
                  name: app-cookie
                  key: cookie
            # The node listens on one of these ports, and network.yaml allows them. A remote shell is a node too, and needs its own port.
            - name: ERL_FLAGS
              value: -kernel inet_dist_listen_min 9100 inet_dist_listen_max 9109
          ports:
            - name: epmd
              containerPort: 4369
            - name: distribution
              containerPort: 9100
          # Delays SIGTERM until the node has left the cluster and the load balancers. `sleep` needs Kubernetes 1.30; for an
          # older version write `exec: { command: [sleep, "5"] }`.
          lifecycle:
            preStop:
              sleep: { seconds: 5 }
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
        # Do not move this container to `initContainers`: Kubernetes stops such a sidecar only after the node has exited.
        - name: rollcall
          image: registry.example.com/rollcall:0.9.0
          args: [agent]
          workingDir: /etc/rollcall
          env: *node
          ports:
            - name: health
              containerPort: 8788
          # With its small CPU request, rollcall can start slowly on a busy host. This allows 5 minutes, whereas the
          # liveness probe alone would restart it after 30 s.
          startupProbe:
            httpGet: { path: /healthz, port: health }
            periodSeconds: 2
            failureThreshold: 150
          livenessProbe:
            httpGet: { path: /healthz, port: health }
          # The pod becomes ready once the node is connected to another listed node. If no other node is listed, the pod is ready at once. It
          # stays ready until it leaves, so a node that loses its peers still gets traffic. Until then the 503 says what is missing.
          readinessProbe:
            httpGet: { path: /readyz, port: health }
            periodSeconds: 5
          # Both preStop hooks start at the same time. If the node needs its peers while it drains, delete this hook. Other nodes do not dial a
          # terminating pod, but its connections stay until it exits or until `drain` (60s) has passed.
          lifecycle:
            preStop:
              exec:
                command: [rollcall, leave]
          resources:
            # The agent needs a tenth of this CPU, but `rollcall leave` must finish before the node's `sleep` does, and on a busy host it gets
            # no more than this request: with 10m, 0.1 s of work would take 10 s.
            requests: { cpu: 100m, memory: 96Mi }
            limits: { memory: 256Mi }
          securityContext:
            runAsUser: 1000
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - name: config
              mountPath: /etc/rollcall
              readOnly: true
      volumes:
        - name: config
          configMap:
            name: app-rollcall
