# An application with a node in each of its pods. The secret reedbase-sidecar has the node's
# `password` at the servers, and a `keyring` from rdb keys:generate.
apiVersion: v1
kind: Service
metadata:
  name: shop-nodes
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app: shop }
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: shop
spec:
  replicas: 3
  selector: { matchLabels: { app: shop } }
  template:
    metadata:
      labels: { app: shop }
    spec:
      securityContext:
        {
          runAsNonRoot: true,
          runAsUser: 1000,
          runAsGroup: 1000,
          fsGroup: 1000,
          seccompProfile: { type: RuntimeDefault },
        }
      initContainers:
        # A node refuses a keyring that others may read, as a mounted secret is.
        - name: keyring
          image: reedbase-mesh:0.10.0
          command:
            [sh, -ec, 'install -d -m 0700 /data/node; install -m 0600 /secrets/keyring /data/node']
          securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: [ALL] } }
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: secrets, mountPath: /secrets, readOnly: true }
        - name: node
          image: reedbase-mesh:0.10.0
          # This makes it a sidecar, which outlives the application.
          restartPolicy: Always
          args:
            - start
            - --name=$(POD_NAME)
            - --data-dir=/data/node
            # In a dual-stack cluster, this makes the node listen with the IP version of the seeds.
            - --advertise=$(POD_IP)
            - --seed=dns:shop-nodes:7400
            - --postgres-listen=off
            - --postgres-socket-dir=/run/reedbase
            - --db=shop=postgres://mesh@pg1,pg2,pg3/shop?servers=all&roles=server
          env:
            - { name: POD_NAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: POD_IP, valueFrom: { fieldRef: { fieldPath: status.podIP } } }
            - name: PGPASSWORD
              valueFrom: { secretKeyRef: { name: reedbase-sidecar, key: password } }
          # The request is the node's share of a busy pod. A CPU limit would delay every query.
          resources: { requests: { cpu: 500m } }
          securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: [ALL] } }
          startupProbe:
            # It connects, because a killed node leaves its socket behind.
            exec:
              command:
                [node, -e, "net.connect('/run/reedbase/.s.PGSQL.7432', () => process.exit())"]
            timeoutSeconds: 5
            periodSeconds: 1
            failureThreshold: 90
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: socket, mountPath: /run/reedbase }
      containers:
        - name: application
          image: shop
          env:
            - { name: PGHOST, value: /run/reedbase }
            - { name: PGPORT, value: '7432' }
          securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: [ALL] } }
          volumeMounts:
            - { name: socket, mountPath: /run/reedbase }
      volumes:
        - { name: data, emptyDir: {} }
        - { name: socket, emptyDir: {} }
        - { name: secrets, secret: { secretName: reedbase-sidecar } }
