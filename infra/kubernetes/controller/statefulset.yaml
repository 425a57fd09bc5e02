# Two of them, so that one can fail: each decides about the nodes that it reached first, and the other one takes them over. A StatefulSet gives each a
# host name that stays the same. Their Erlang names are made of it, and an Erlang node never forgets a name.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: rollcall
spec:
  replicas: 2
  serviceName: rollcall
  # Both start even while neither is ready, as before the app exists, and a config that does not work can be replaced without help.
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
          livenessProbe:
            httpGet: { path: /healthz, port: health }
          # Ready once the source has listed a pod, so a wrong selector stops a rollout at the first replica. Do not use /readyz here: it tells
          # whether the mesh is complete, and an update may be what repairs it.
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
            # Without subPath: the kubelet never updates a file that is mounted with it.
            - name: cookie
              mountPath: /var/run/secrets/erlang
              readOnly: true
            - name: config
              mountPath: /etc/rollcall
              readOnly: true
            - name: state
              mountPath: /var/lib/rollcall
      volumes:
        - name: cookie
          secret:
            secretName: app-cookie
            items:
              - { key: cookie, path: cookie }
        - name: config
          configMap:
            name: rollcall
        # After a restart of the container, rollcall still knows which nodes were listed.
        - name: state
          emptyDir: {}
