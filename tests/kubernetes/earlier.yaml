# The manifest of clusters that began before there was a chart. The present one must apply over it.

apiVersion: v1
kind: ServiceAccount
metadata: {name: weir}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: weir-scaler}
rules:
  - {apiGroups: [apps], resources: [statefulsets], resourceNames: [weir-added], verbs: [get]}
  - {apiGroups: [apps], resources: [statefulsets/scale], resourceNames: [weir-added], verbs: [update]}
  - {apiGroups: [""], resources: [pods], verbs: [list]}
  - {apiGroups: [""], resources: [persistentvolumeclaims], verbs: [list, update, delete]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: weir-scaler}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: weir-scaler}
subjects: [{kind: ServiceAccount, name: weir}]
---
apiVersion: v1
kind: ConfigMap
metadata: {name: weir}
data:
  WEIR_SERVERLESS_ENABLE: "true"
  WEIR_SERVERLESS_PROVISIONER: kubernetes
  WEIR_SERVERLESS_BROKER_ID_BASE: "5000"
  WEIR_CONTROLLER_QUORUM_VOTERS: 1@weir-0.weir-nodes:9093,2@weir-1.weir-nodes:9093,3@weir-2.weir-nodes:9093
  WEIR_CONTROLLER_LISTENER_NAMES: CONTROLLER
---
apiVersion: v1
kind: Service
metadata: {name: weir}
spec:
  selector: {app.kubernetes.io/name: weir}
  ports: [{name: kafka, port: 9092}]
---
apiVersion: v1
kind: Service
metadata: {name: weir-nodes}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/part-of: weir}
  ports: [{name: kafka, port: 9092}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: weir}
spec:
  replicas: 3
  serviceName: weir-nodes
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app.kubernetes.io/name: weir}
  template:
    metadata:
      labels: {app.kubernetes.io/name: weir, app.kubernetes.io/part-of: weir}
    spec:
      serviceAccountName: weir
      enableServiceLinks: false
      securityContext: {runAsNonRoot: true, runAsUser: 1000, fsGroup: 1000}
      containers:
        - name: weir
          image: weir:latest
          imagePullPolicy: IfNotPresent
          command: [sh, -c]
          args:
            - >-
              exec weir serve -o node.id=$((1 + ${HOSTNAME##*-}))
              -o listeners=PLAINTEXT://:9092,CONTROLLER://:9093
              -o advertised.listeners=PLAINTEXT://$HOSTNAME.weir-nodes:9092
          envFrom: [{configMapRef: {name: weir}}]
          readinessProbe: {httpGet: {path: /health/ready, port: 9644}, periodSeconds: 2}
          volumeMounts: [{name: data, mountPath: /var/lib/weir}]
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 20Gi}}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: weir-added}
spec:
  serviceName: weir-nodes
  podManagementPolicy: Parallel
  persistentVolumeClaimRetentionPolicy: {whenScaled: Retain, whenDeleted: Retain}
  selector:
    matchLabels: {app.kubernetes.io/name: weir-added}
  template:
    metadata:
      labels: {app.kubernetes.io/name: weir-added, app.kubernetes.io/part-of: weir}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext: {runAsNonRoot: true, runAsUser: 1000, fsGroup: 1000}
      containers:
        - name: weir
          image: weir:latest
          imagePullPolicy: IfNotPresent
          command: [sh, -c]
          args:
            - >-
              exec weir serve -o node.id=$((WEIR_SERVERLESS_BROKER_ID_BASE + ${HOSTNAME##*-}))
              -o process.roles=broker
              -o advertised.listeners=PLAINTEXT://$HOSTNAME.weir-nodes:9092
          envFrom: [{configMapRef: {name: weir}}]
          readinessProbe: {httpGet: {path: /health/ready, port: 9644}, periodSeconds: 2}
          volumeMounts: [{name: data, mountPath: /var/lib/weir}]
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 20Gi}}}
