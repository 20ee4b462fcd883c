apiVersion: v1
kind: Service
metadata: {name: shop}  # gives each pod the name worker-N.shop.NAMESPACE.svc.cluster.local
spec:
  clusterIP: None
  publishNotReadyAddresses: true  # nodes must reach each other while they start and drain
  selector: {app: shop}
  ports: [{name: nodes, port: 7100}, {name: admin, port: 8100}]
---
apiVersion: v1
kind: Service
metadata: {name: shop-api}  # for clients: only the pods that are ready
spec:
  selector: {app: shop}
  ports: [{name: api, port: 80, targetPort: 8080}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: worker}
spec:  # the autoscaler sets `replicas`
  serviceName: shop
  podManagementPolicy: Parallel
  selector: {matchLabels: {app: shop}}
  template:
    metadata: {labels: {app: shop}}
    spec:
      terminationGracePeriodSeconds: 40  # preStop, and then the node's stop deadline of 25 s
      securityContext: {runAsNonRoot: true, fsGroup: 10000}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: {matchLabels: {app: shop}}
      initContainers:
        - name: config  # the pod keeps this copy, whereas a mounted ConfigMap changes in all pods at once
          image: shop:1
          command: [cp, -f, /etc/coppice/config/cluster.toml, /var/lib/coppice/cluster.toml]
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true}
          volumeMounts:
            - {name: config, mountPath: /etc/coppice/config}
            - {name: work, mountPath: /var/lib/coppice}
      containers:
        - name: shop
          image: shop:1
          command: [tini, --, coppice, run, $(NODE)]  # tini reaps orphaned processes
          env:
            - {name: NODE, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: COPPICE_CONFIG, value: /var/lib/coppice/cluster.toml}
            - {name: STATE_DIRECTORY, value: /var/lib/coppice}
          ports: [{containerPort: 7100}, {containerPort: 8080}, {containerPort: 8100}]
          resources: {requests: {cpu: "1", memory: 256Mi}}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true}
          startupProbe:
            exec: {command: [sh, -c, coppice health $NODE --live]}
            periodSeconds: 1
            timeoutSeconds: 3
            failureThreshold: 90
          livenessProbe:  # 2: the probe cannot use its own files, which a restart would not repair
            exec: {command: [sh, -c, 'coppice health $NODE --live || test $? = 2']}
            timeoutSeconds: 3
          readinessProbe:
            exec: {command: [sh, -c, coppice health $NODE]}
            periodSeconds: 2
            timeoutSeconds: 3
          lifecycle:
            preStop: {exec: {command: [sleep, "5"]}}  # until shop-api stops sending requests
          volumeMounts:
            - {name: secrets, mountPath: /etc/coppice/secrets}
            - {name: tls, mountPath: /etc/coppice/tls}
            - {name: work, mountPath: /var/lib/coppice}
      volumes:
        - {name: config, configMap: {name: shop}}
        - {name: secrets, secret: {secretName: shop-secrets, defaultMode: 0440}}
        - {name: tls, secret: {secretName: shop-tls, defaultMode: 0440}}
        - {name: work, emptyDir: {}}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: worker}
spec:
  maxUnavailable: 1
  selector: {matchLabels: {app: shop}}
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {name: worker}
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: StatefulSet, name: worker}
  minReplicas: 2   # the range's `min`
  maxReplicas: 32  # the range's `max`
  metrics:
    - type: Resource
      resource: {name: cpu, target: {type: Utilization, averageUtilization: 70}}
  behavior:
    scaleDown:  # one at a time, so that keys move to nodes that stay
      policies: [{type: Pods, value: 1, periodSeconds: 60}]
