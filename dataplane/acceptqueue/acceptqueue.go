// Package acceptqueue keeps an Envoy working when more connections arrive than its CPU can serve.
//
// By default Envoy accepts every waiting connection at once. In a burst it then works on all handshakes together, which takes much
// memory, stalls its open connections, and finishes no handshake in time.
//
// So a listener accepts only [PerTurn] connections in each turn of the event loop, and Envoy advances all admitted work in
// between. The other connections wait in the kernel's accept queue, which is as long as the kernel allows.
//
// Egress gateways, and the Envoys with a bootstrap of release 0.6.0, have short queues instead. Their length follows the [CPU].
package acceptqueue

// PerTurn is how many connections a worker accepts from one socket in each turn of its event loop. With one, Envoy's statistics
// could not tell a standing queue from single connections; see [Accepts].
const PerTurn = 2

// Queue is a kind of short accept queue.
type Queue int

const (
	// Inbound is for the connections to a sidecar. Another sidecar waits 1.8 s, of which a dropped SYN takes one.
	Inbound Queue = iota
	// Outbound is for those of a sidecar's own program.
	Outbound
	// Ingress is for a port of an ingress gateway.
	Ingress
	// Tunnels is for the port on which a gateway accepts tunnels. The calling gateway waits 2 s.
	Tunnels
	// Relay is for all lanes of a gateway to one region. It drops no SYN, and a sidecar waits 3.6 s.
	Relay
	// Lane is for one lane, which passes its connections on to the relay or closes them. Both cost little.
	Lane
)

// Length returns how many connections the queue holds in an Envoy with a CPU limit. The lengths for one core follow from the CPU
// time of a connection on a slow core, and from the patience of its caller.
//
// The minimum is higher where a caller may wait for the server's greeting. When more TCP handshakes are under way than the queue
// holds, Linux answers with SYN cookies. If it then drops the caller's ACK, it keeps no trace of the connection, and a caller that
// sends nothing waits until its own timeout.
func (q Queue) Length(cpu CPU) uint32 {
	size := [...]struct{ perCore, minimum uint32 }{
		Inbound:  {perCore: 256, minimum: 64},
		Outbound: {perCore: 256, minimum: 128},
		Ingress:  {perCore: 512, minimum: 64},
		Tunnels:  {perCore: 256, minimum: 16},
		Relay:    {perCore: 256, minimum: 16},
		Lane:     {perCore: 2048, minimum: 128},
	}[q]
	// A larger Envoy needs no longer queues, because it empties them sooner.
	millicores := uint32(min(cpu, DefaultCPU))
	return max(size.minimum, size.perCore*millicores/1000)
}
