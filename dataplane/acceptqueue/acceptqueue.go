// Package acceptqueue keeps an Envoy working when more connections arrive than its CPU can serve.
//
// By default Envoy accepts every waiting connection at once. In a burst it then works on all handshakes together, which takes much
// memory, stalls its open connections, and finishes no handshake in time.
//
// So a listener accepts only [PerTurn] connections in each turn of the event loop, and Envoy advances all admitted work in
// between. The other connections wait in the kernel's accept queue, which is as long as the kernel allows.
//
// Egress gateways have a [ShortQueue] instead.
package acceptqueue

// PerTurn is how many connections a worker accepts from one socket in each turn of its event loop. With one, Envoy's statistics
// could not tell a standing queue from single connections; see [Accepts].
const PerTurn = 2

// perCore is how many connections with TLS handshakes a slow core serves in about a quarter of a second.
const perCore = 256

// ShortQueue returns how many new tunnels an egress gateway with a CPU limit queues. They are served before their callers give up.
func ShortQueue(cpu CPU) uint32 {
	const minimum = 16
	return max(minimum, scaled(cpu))
}

// scaled returns [perCore] for a CPU limit. A larger Envoy needs no longer queue, because it empties it sooner.
func scaled(cpu CPU) uint32 { return perCore * uint32(min(cpu, DefaultCPU)) / 1000 }
