// Package file parses and watches a services file. docs/reference/objects.md describes the format for
// users.
//
// Parsing is strict: unknown and repeated keys are errors. All errors are reported together, with
// their lines. A file with an error changes nothing, and the last good state stays published.
//
//	clients:                # networks whose DNS clients belong to this cluster (optional)
//	  - prefix: 10.1.0.0/16
//	    zone: a             # optional
//	services:
//	  - name: shop/checkout # NAMESPACE/NAME
//	    headless: false     # optional
//	    identities: [shop/checkout]  # optional; offers mTLS
//	    ports:              # needed unless headless
//	      - name: http      # needed if there are several
//	        port: 8080
//	        protocol: TCP   # TCP (default), UDP or SCTP
//	        appProtocol: http
//	    check:              # optional; exactly one of http, https, tcp and grpc
//	      http: {path: /healthz, port: http, host: shop.example, status: 200-299, headers: {X-Probe: a}}
//	      # https: {path: /healthz, serverName: shop.example, caFile: ca.pem, skipVerify: false}
//	      # tcp: {port: http, tls: true}
//	      # grpc: {port: grpc, service: shop.Checkout, tls: true}
//	      interval: 2s            # 100ms to 5m, default 2s
//	      timeout: 1s             # 10ms to 1m, at most 10 intervals, default 1s
//	      healthyThreshold: 2     # 1 to 10, default 2
//	      unhealthyThreshold: 2   # 1 to 10, default 2
//	    endpoints:
//	      - address: 10.1.0.11    # IPv4, IPv6 or a host name
//	        zone: a               # optional
//	        weight: 1             # 1 to 65535, default 1
//	        hostname: web-0       # optional; names the endpoint of a headless service
//	        ports: {http: 8081}   # optional; other numbers of named ports
//	        id: web-0             # optional; default the address; unique in the service
//
// Only "services: []" withdraws all services. A file without "services:" leaves the published
// services unchanged. A file that may be half-written removes nothing yet; see [source.Update].
//
// An endpoint with a host name is in the Hosts of its set, and this package does not resolve it.
//
// The port of a check is the name of a TCP port of the service, by default the first. Endpoints
// with a check start as unknown, and all others are healthy. The Max constants limit the file. YAML
// aliases and merge keys are expanded up to a limit, and top-level keys that begin with "x-" are ignored.
package file
