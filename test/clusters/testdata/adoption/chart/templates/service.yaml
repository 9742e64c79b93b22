# The Service of shop.yaml, as a chart deploys it.
apiVersion: v1
kind: Service
metadata:
  name: web
  annotations: {revision: "{{ .Release.Revision }}"}
spec:
  selector: {app: web}
  ports: [{name: http, port: 80, targetPort: 8080}]
