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
spec:  # the autoscaler sets `replicas`; set it here if you remove the autoscaler
  serviceName: shop
  podManagementPolicy: Parallel
  minReadySeconds: 35  # longer than the cluster's DNS caches an answer; needs Kubernetes 1.34
  selector: {matchLabels: {app: shop}}
  template:
    metadata: {labels: {app: shop}}
    spec:
      terminationGracePeriodSeconds: 40  # preStop, cluster.stop_deadline_ms (25 s), and 10 s
      securityContext: {runAsNonRoot: true, fsGroup: 10000, seccompProfile: {type: RuntimeDefault}}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: {matchLabels: {app: shop}}
      initContainers:
        - name: config  # the pod keeps this copy, whereas a mounted ConfigMap changes in all pods at once
          image: shop:1
          command: [cp, -f, /etc/coppice/config/cluster.toml, /var/lib/coppice/cluster.toml]
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: config, mountPath: /etc/coppice/config}
            - {name: work, mountPath: /var/lib/coppice}
      containers:
        - name: shop
          image: shop:1
          command: [coppice, run, $(NODE)]
          env:
            - {name: NODE, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: COPPICE_CONFIG, value: /var/lib/coppice/cluster.toml}
            - {name: STATE_DIRECTORY, value: /var/lib/coppice}
          ports: [{containerPort: 7100}, {containerPort: 8080}, {containerPort: 8090}, {containerPort: 8100}]
          resources: {requests: {cpu: "1", memory: 256Mi}}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          startupProbe:
            httpGet: {path: /health/live, port: 8090}
            periodSeconds: 1
            timeoutSeconds: 3
            failureThreshold: 90
          livenessProbe:
            httpGet: {path: /health/live, port: 8090}
            timeoutSeconds: 3
          readinessProbe:
            httpGet: {path: /health/ready, port: 8090}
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
