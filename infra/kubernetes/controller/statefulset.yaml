# Two controllers, for high availability: each manages the nodes that it reached first, and takes over the rest if the other fails. A StatefulSet
# gives each a stable hostname, and therefore a stable node name. That matters because Erlang never frees a node name.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: rollcall
spec:
  replicas: 2
  serviceName: rollcall
  # Starts both pods even while neither is ready (before the app exists), and lets a rollout replace a pod with a broken config.
  podManagementPolicy: Parallel
  selector:
    matchLabels: &rollcall
      app: rollcall
  template:
    metadata:
      labels: *rollcall
    spec:
      serviceAccountName: rollcall
      securityContext:
        runAsNonRoot: true
        seccompProfile:
          type: RuntimeDefault
      # Spread the replicas across hosts if possible.
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: *rollcall
      containers:
        - name: rollcall
          image: registry.example.com/rollcall:0.9.0
          args: [agent]
          workingDir: /etc/rollcall
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
          ports:
            - name: health
              containerPort: 8788
            - name: epmd
              containerPort: 4369
            - name: boot
              containerPort: 4370
          # With its small CPU request, rollcall can start slowly on a busy host. This allows 5 minutes, whereas the
          # liveness probe alone would restart it after 30 s.
          startupProbe:
            httpGet: { path: /healthz, port: health }
            periodSeconds: 2
            failureThreshold: 150
          livenessProbe:
            httpGet: { path: /healthz, port: health }
          # Ready once the source has listed a pod, so a wrong selector stops a rollout at the first replica. Do not use /readyz here: it reports
          # whether the nodes are connected, and would block the very update that repairs the cluster.
          readinessProbe:
            httpGet: { path: /readyz/sources, port: health }
          resources:
            requests: { cpu: 50m, memory: 128Mi }
            limits: { memory: 512Mi }
          securityContext:
            runAsUser: 1000
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            # Do not use subPath: the kubelet never updates such mounts.
            - name: cookie
              mountPath: /var/run/secrets/erlang
              readOnly: true
            - name: config
              mountPath: /etc/rollcall
              readOnly: true
      volumes:
        - name: cookie
          secret:
            secretName: app-cookie
            items:
              - { key: cookie, path: cookie }
        - name: config
          configMap:
            name: rollcall
