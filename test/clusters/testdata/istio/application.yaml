# An application that knows nothing of either mesh.
{apiVersion: v1, kind: ServiceAccount, metadata: {name: client}}
---
{apiVersion: v1, kind: Service, metadata: {name: client}, spec: {selector: {app: client}, ports: [{name: http, port: 80, targetPort: 8080}]}}
---
{apiVersion: v1, kind: Service, metadata: {name: catalog}, spec: {selector: {app: catalog}, ports: [{name: http, port: 80, targetPort: 8080}]}}
---
{apiVersion: v1, kind: Service, metadata: {name: stock}, spec: {selector: {app: stock}, ports: [{name: http, port: 80, targetPort: 8080}]}}
---
apiVersion: v1
kind: Pod
metadata: {name: client-v1, labels: {app: client, version: v1}}
spec:
  serviceAccountName: client
  terminationGracePeriodSeconds: 1
  containers: [{name: app, image: "federator.test/podprogram:1", imagePullPolicy: Never, args: [app, v1]}]
---
apiVersion: v1
kind: Pod
metadata: {name: catalog-v1, labels: {app: catalog, version: v1}}
spec:
  terminationGracePeriodSeconds: 1
  containers: [{name: app, image: "federator.test/podprogram:1", imagePullPolicy: Never, args: [app, v1]}]
---
apiVersion: v1
kind: Pod
metadata: {name: catalog-v2, labels: {app: catalog, version: v2}}
spec:
  terminationGracePeriodSeconds: 1
  containers: [{name: app, image: "federator.test/podprogram:1", imagePullPolicy: Never, args: [app, v2]}]
---
apiVersion: v1
kind: Pod
metadata: {name: catalog-shadow, labels: {app: catalog, version: shadow}}
spec:
  terminationGracePeriodSeconds: 1
  containers: [{name: app, image: "federator.test/podprogram:1", imagePullPolicy: Never, args: [app, shadow]}]
---
apiVersion: v1
kind: Pod
metadata: {name: stock-v1, labels: {app: stock, version: v1}}
spec:
  terminationGracePeriodSeconds: 1
  containers: [{name: app, image: "federator.test/podprogram:1", imagePullPolicy: Never, args: [app, v1]}]
---
apiVersion: v1
kind: Pod
metadata: {name: stock-broken, labels: {app: stock, version: broken}}
spec:
  terminationGracePeriodSeconds: 1
  containers: [{name: app, image: "federator.test/podprogram:1", imagePullPolicy: Never, args: [app, broken]}]
