// Package connprobe tries the connections that plain clients depend on, for "federator check --probe" and for plans.
//
//	command ─> Service.Probe ─> Try on two replicas of each region ─> Report ─> Problems, Obstacles
//
// A health check runs beside its server, so it passes while a firewall rejects every client. Only a connection from elsewhere
// shows that. But a replica may be kept from ports that clients can reach, and some servers block a host that connects and says
// nothing. So nothing runs by itself, no result changes an endpoint's health, and the rate is limited.
//
// No request has an address. Each replica takes its targets from its own catalog, and starting a probe requires the role operator.
package connprobe
