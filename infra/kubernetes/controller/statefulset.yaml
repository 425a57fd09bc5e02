# Two of them, so that one can fail: each decides about the nodes that it reached first, and the other one takes them over. A StatefulSet gives each a
# host name that stays the same. Their Erlang names are made of it, and an Erlang node never forgets a name.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: rollcall
spec:
  replicas: 2
  serviceName: rollcall
  # Neither waits for the other one, and a config that does not work can be replaced without help.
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
      # On two machines, if there are two.
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: *rollcall
      containers:
        - name: rollcall
          image: registry.example.com/rollcall:0.2.0
          args: [agent]
          workingDir: /etc/rollcall
          env:
            - name: RELEASE_COOKIE
              valueFrom:
                secretKeyRef:
                  name: app-cookie
                  key: cookie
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
          livenessProbe: &health
            httpGet: { path: /healthz, port: health }
          # An update replaces the second pod only after the first one has accepted its config. Do not use /readyz here: it tells whether the mesh is
          # complete, and an update may be what repairs it.
          readinessProbe: *health
          resources:
            requests: { cpu: 50m, memory: 128Mi }
            limits: { memory: 512Mi }
          securityContext:
            runAsUser: 1000
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - name: config
              mountPath: /etc/rollcall
              readOnly: true
            - name: state
              mountPath: /var/lib/rollcall
      volumes:
        - name: config
          configMap:
            name: rollcall
        # After a restart of the container, rollcall still knows which nodes were listed.
        - name: state
          emptyDir: {}
