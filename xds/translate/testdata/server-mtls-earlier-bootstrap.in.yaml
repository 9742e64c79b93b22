# An Envoy with a bootstrap of release 0.2.
clients: [envoy]
without: [internalListeners, cleanInternalClose, listenerKeepalive, loadReports]
identity: shop/checkout
listeners: ["server/10.1.0.11:8080"]
proxy: {listen: "", services: [], serve: {"10.1.0.11:8080": "127.0.0.1:3000"}}
stored:
  - {kind: mtls, name: shop/checkout, spec: {callers: [shop/frontend, billing/*]}}
