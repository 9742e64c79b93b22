// Package acceptqueue keeps an Envoy working when more connections arrive than its CPU can serve.
//
// By default Envoy accepts every waiting connection at once. Under overload it then works on all handshakes together, finishes
// none before its caller gives up, and gets each of them again as a retry. Refusing the excess inside Envoy does not cure that: at
// ten times its capacity, the refusals alone take most of its CPU.
//
// So a listener accepts only [PerTurn] connections in each turn of the event loop, and Envoy advances all admitted work in
// between. The other connections wait in the kernel's accept queue. When that is full the kernel drops their SYN, which costs
// Envoy nothing, however often they retry. The queue must be so short that a caller still waits when its turn comes, and so long
// that it holds an ordinary burst. Its length is therefore proportional to Envoy's [CPU].
package acceptqueue

// PerTurn is how many connections a worker accepts from one socket in each turn of its event loop. With one, Envoy's statistics
// could not tell a standing queue from single connections; see [Accepts].
const PerTurn = 2

// Length is the length of a queue for each core of Envoy's CPU limit.
type Length uint32

// The lengths follow from the CPU time of a connection on a slow core, and from the patience of its caller.
const (
	// Inbound is for the connections to a sidecar. Another sidecar waits 1.8 s, of which a dropped SYN takes one.
	Inbound Length = 256
	// Outbound is for those of a sidecar's own program.
	Outbound Length = 512
	// Ingress is for a port of an ingress gateway.
	Ingress Length = 512
	// Tunnels is for the port on which a gateway accepts tunnels. The calling gateway waits 2 s.
	Tunnels Length = 256
	// Relay is for all lanes of a gateway to one region. It drops no SYN, and a sidecar waits 3.6 s.
	Relay Length = 384
	// Lane is for one lane, which passes its connections on to the relay or closes them. Both cost little.
	Lane Length = 2048
)

// minLength keeps a few parallel connections from waiting a second for the retransmission of their SYN.
const minLength = 16

// For returns the length of the queue in an Envoy with a CPU limit. One with more than [DefaultCPU] needs no longer queues,
// because it empties them sooner.
func (l Length) For(cpu CPU) uint32 {
	return max(minLength, uint32(l)*uint32(min(cpu, DefaultCPU))/1000)
}
