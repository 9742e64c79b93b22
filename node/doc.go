// Package node has the daemon of a Kubernetes node, and its counterpart in a replica. They see, move and rescue the connections of
// pods that have no sidecar.
//
//	the catalog ─> keeper ─> targets, orders ─> daemon ─> conntrack, and the sockets of the node's pods
//	telemetry/arrivals <─ keeper <─ flows, callers <─ daemon
//
// A connection is seen at both of its ends. The server's pod shows every caller and each call, but a caller behind masquerading or a
// gateway only as that address. The caller's node shows which pod has connected to which endpoint, but not what it then sends. So the
// server says who has stayed, and the caller's node who has arrived.
package node
