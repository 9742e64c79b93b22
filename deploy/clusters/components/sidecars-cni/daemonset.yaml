apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: federator-node
  namespace: kube-system
spec:
  template:
    spec:
      containers:
        - name: federator
          env:
            - name: FEDERATOR_SIDECAR_CAPTURE
              value: cni
          volumeMounts:
            - name: cni-config
              mountPath: /host/cni/config
            - name: cni-binaries
              mountPath: /host/cni/binaries
            - name: notes
              mountPath: /run/federator-cni
      volumes:
        - name: cni-config
          hostPath:
            path: /etc/cni/net.d
            type: DirectoryOrCreate
        - name: cni-binaries
          hostPath:
            path: /opt/cni/bin
            type: DirectoryOrCreate
        - name: notes
          hostPath:
            path: /run/federator-cni
            type: DirectoryOrCreate
