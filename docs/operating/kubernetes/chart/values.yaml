# Required: an image that has your program, /bin/sh, and `coppice` in its PATH.
image: ""
imagePullPolicy: IfNotPresent
imagePullSecrets: []
# Required: the program's absolute path in the image.
program: ""
# The program's arguments. No shell reads them. As in any range, {n} becomes the node's number.
arguments: []

store:
  # Required: postgresql://USER@HOST/DATABASE or etcd://HOST:PORT,..., without a password.
  url: ""
  # In place of `url`: up to 16 such URLs. Their number and order are fixed by the first installation.
  shards: []
  # `require_standby` in the cluster file: PostgreSQL acknowledges nothing without a standby.
  # With null, that holds for each URL that lists several hosts.
  requireStandby: null
  # The password, which the chart puts into a Secret; or your own Secret with the key `password`.
  password: ""
  existingSecret: ""

# The number of pods. With autoscaling, it is the minimum. Null is like `autoscaling.external`.
replicas: 3
# The range of nodes. Changing it restarts the pods. Fewer `replicas` than `min` lower `min`.
nodes:
  min: 2
  # In PostgreSQL's `max_connections`, allow four connections per pod for each shard on that server.
  max: 32
resources:
  requests:
    cpu: 250m
    memory: 64Mi

# The default is the release's name. The store keeps the data under this name, so never change it.
clusterName: ""
clusterDomain: cluster.local
# Further keys of the cluster file, by section. For example:
#   config: {log: {format: json}, node: {roles: [courier]}, queue: [{name: hooks, url: "amqp://mq"}]}
config: {}
# How long a terminating pod keeps serving before its node gets SIGTERM. The pod's grace period is
# the sum of this time, `config.cluster.stop_deadline_ms` (by default 25 s) and 10 s.
preStopSeconds: 5

# The Service for clients. The program must listen on 0.0.0.0 at `targetPort`.
service:
  type: ClusterIP
  port: 80
  targetPort: 8080

tls:
  # The numbers of the generated authorities. The nodes trust all, and the first one signs.
  authorities: [1]
  # Any change of `renewal` or `days` renews the nodes' certificates.
  renewal: 0
  days: 365
  # Your own Secret, with ca.crt, and NODE.crt and NODE.key for each node of the range.
  existingSecret: ""
token:
  # Your own Secret with the key `token`, for the admin API. By default, a token is generated.
  existingSecret: ""

check:
  # Whether an upgrade first runs `coppice restart --check` in the new image.
  enabled: true
  timeoutSeconds: 240
# An image that may start although it cannot read the stored data. It is not checked.
acceptUnreadable: ""
rollout:
  # Pods with a lower number keep the previous image and cluster file.
  partition: 0
  # Keep this above the time for which the cluster's DNS caches answers. Needs Kubernetes 1.34.
  minReadySeconds: 35

autoscaling:
  # Any of `cpu`, `queue` and `metrics` turns autoscaling on, from `replicas` to `nodes.max` pods.
  # The target CPU use, in percent of the request.
  cpu: 0
  # A queue's id, and the target number of its waiting messages per pod. Needs a metrics adapter,
  # which should subtract the messages that await a retry (coppice_queue_aside).
  queue: ""
  backlog: 100
  # Further metrics of the HorizontalPodAutoscaler.
  metrics: []
  # In place of those: another tool, such as KEDA, sets the number of pods, up to `nodes.max`.
  external: false

networkPolicy:
  enabled: false
  # The sources that may reach `service.targetPort`. If the list is empty, all may.
  clients: []
  # The sources that may reach the admin API and the metrics, besides the release's own pods, such as
  # - namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: monitoring}}
  admins: []

podMonitor:
  enabled: false
  interval: 30s
  labels: {}

# The id of the pods' user and group.
user: 10000
# These are copied into the pods, including the pod of the check.
env: []
volumes: []
volumeMounts: []
nodeSelector: {}
tolerations: []
serviceAccountName: ""
# These are copied only into the nodes' pods.
affinity: {}
podAnnotations: {}
