// Package xdsserver is the xDS v3 control plane for proxyless gRPC and Envoy. A [Port] opens a replica's xDS port, and a [Server]
// serves listeners, routes, clusters and endpoints on it over ADS, in the state-of-the-world and delta protocols. This package has
// only the protocol. Package ir follows the catalog, and the packages under xds/translate and in the features' folders build the
// resources. Package ir lists their names.
//
//	catalog ─> ir.View ─> translate.Builder ─> cache ─> client ─> stream
//
// The follower (follower.go) updates the view, which reports the topics that have changed.
// The cache (cache.go) marks the dependent entries as stale and wakes their watchers. The first
// watcher rebuilds the resource, and all others send the same bytes. The catalog therefore never
// waits for a client, and a client that does not read causes no work.
//
// A client (client.go) gets its translator and its role (role.go) with its first request. The role has all
// that differs for sidecars, ingress gateways and east-west gateways. A subscription (subscription.go)
// tracks what the client has, and computes the difference. The sequencer (order.go) delays a change
// until the client has its dependencies. revocation.go changes a listener when its open connections
// are no longer allowed. weights.go gives an explicit Envoy new weights without its routes.
package xdsserver
