# Three nodes, each beside its own copy of a database, found through a headless service.
#
#   rdb keys:generate --data-dir ./secrets        # once; makes ./secrets/keyring
#   head -c 32 /dev/urandom | base64 > ./secrets/token
#   kubectl create secret generic reedbase-mesh --from-file=keyring=./secrets/keyring --from-file=token=./secrets/token
#   kubectl create secret tls reedbase-mesh-http --cert=cert.pem --key=key.pem
#   kubectl apply -f docs/deploy/kubernetes.yaml
#
# Then each pod's copy of the database; the node keeps it in its reedbase.yaml:
#
#   kubectl cp ./users reedbase-mesh-0:/data/users -c node
#   kubectl exec reedbase-mesh-0 -c node -- rdb db:register users_prod /data/users --data-dir /data/node
apiVersion: v1
kind: Service
metadata:
  name: reedbase-mesh
  labels: { app: reedbase-mesh }
spec:
  # Headless: its name has the addresses of all pods, and the seeds are looked up by it.
  clusterIP: None
  # Nodes find each other before they are ready; they could not become ready together otherwise.
  publishNotReadyAddresses: true
  selector: { app: reedbase-mesh }
  ports:
    - { name: mesh-tcp, port: 7400, protocol: TCP }
    - { name: mesh-udp, port: 7400, protocol: UDP }
---
# For clients of the HTTP API, metrics and dashboard: ready nodes only.
apiVersion: v1
kind: Service
metadata:
  name: reedbase-mesh-http
  labels: { app: reedbase-mesh }
spec:
  selector: { app: reedbase-mesh }
  ports:
    - { name: https, port: 7480, protocol: TCP }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: reedbase-mesh
spec:
  maxUnavailable: 1
  selector: { matchLabels: { app: reedbase-mesh } }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: reedbase-mesh
spec:
  serviceName: reedbase-mesh
  replicas: 3
  podManagementPolicy: Parallel
  selector: { matchLabels: { app: reedbase-mesh } }
  template:
    metadata:
      labels: { app: reedbase-mesh }
    spec:
      # Nodes find each other by DNS. Older ones refuse the REEDBASE_MESH_… variables of Services.
      enableServiceLinks: false
      # More than the drain, so that running queries end by themselves.
      terminationGracePeriodSeconds: 30
      securityContext:
        {
          runAsNonRoot: true,
          runAsUser: 1000,
          runAsGroup: 1000,
          fsGroup: 1000,
          fsGroupChangePolicy: OnRootMismatch,
          seccompProfile: { type: RuntimeDefault },
        }
      initContainers:
        # A keyring that others may read is refused, and a mounted secret is one; it is copied once, since rotations change it in place. The volume's own
        # folder belongs to the cluster, so the node has one of its own in it.
        - name: folders
          image: reedbase-mesh:0.10.0
          # This runs again whenever the pod's sandbox is made anew, with the volumes as they were.
          command:
            - sh
            - -ec
            - |
              mkdir -p /data/node
              chmod -R go= /data/node
              if ! test -e /data/node/keyring; then
                install -m 0600 /secrets/keyring /data/keyring.new
                mv /data/keyring.new /data/node/keyring
              fi
              install -m 0600 /secrets/token /run/reedbase/token
          securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: [ALL] } }
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: secrets, mountPath: /secrets, readOnly: true }
            - { name: run, mountPath: /run/reedbase }
      containers:
        - name: node
          image: reedbase-mesh:0.10.0
          args:
            - start
            - --name=$(POD_NAME)
            - --data-dir=/data/node
            # Each 0.0.0.0 also takes IPv6 if the advertised address of the pod is an IPv6 address.
            - --listen=0.0.0.0:7400
            - --advertise=$(POD_IP)
            - --seed=dns:reedbase-mesh:7400
            - --rack=$(NODE_NAME)
            - --http-listen=0.0.0.0:7480
            - --http-token-file=/run/reedbase/token
            - --http-tls-cert=/tls/tls.crt
            - --http-tls-key=/tls/tls.key
            - --log-format=json
          env:
            - { name: POD_NAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: POD_IP, valueFrom: { fieldRef: { fieldPath: status.podIP } } }
            - { name: NODE_NAME, valueFrom: { fieldRef: { fieldPath: spec.nodeName } } }
          ports:
            - { name: mesh-tcp, containerPort: 7400, protocol: TCP }
            - { name: mesh-udp, containerPort: 7400, protocol: UDP }
            - { name: https, containerPort: 7480, protocol: TCP }
          # Health needs no token. Started: it listens and has looked for its mesh.
          startupProbe:
            {
              httpGet: { path: /health/live, port: https, scheme: HTTPS },
              periodSeconds: 2,
              failureThreshold: 60,
            }
          livenessProbe:
            {
              httpGet: { path: /health/live, port: https, scheme: HTTPS },
              periodSeconds: 10,
              failureThreshold: 6,
            }
          readinessProbe:
            {
              httpGet: { path: /health/ready, port: https, scheme: HTTPS },
              periodSeconds: 5,
              failureThreshold: 2,
            }
          resources:
            # The request is the share of an overloaded host for the node and its engines. The node
            # comes first, which needs no capability. A CPU limit would delay its reads.
            requests: { cpu: '1', memory: 512Mi }
            limits: { memory: 2Gi }
          securityContext:
            {
              allowPrivilegeEscalation: false,
              readOnlyRootFilesystem: true,
              capabilities: { drop: [ALL] },
            }
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: run, mountPath: /run/reedbase, readOnly: true }
            - { name: tls, mountPath: /tls, readOnly: true }
            - { name: tmp, mountPath: /tmp }
      volumes:
        - { name: secrets, secret: { secretName: reedbase-mesh, defaultMode: 288 } }
        - { name: tls, secret: { secretName: reedbase-mesh-http, defaultMode: 288 } }
        - { name: run, emptyDir: { medium: Memory } }
        - { name: tmp, emptyDir: {} }
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                {
                  topologyKey: kubernetes.io/hostname,
                  labelSelector: { matchLabels: { app: reedbase-mesh } },
                }
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        resources: { requests: { storage: 10Gi } }
