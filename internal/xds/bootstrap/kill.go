package bootstrap

import "time"

// OutOfMemoryKey names the time in a node's metadata at which the previous Envoy was killed for lack of memory.
const OutOfMemoryKey = "federator.out_of_memory"

// NoteOutOfMemory makes the next Envoy with a bootstrap tell the replicas that its predecessor was killed.
func NoteOutOfMemory(bootstrap Document, at time.Time) {
	bootstrap["node"].(Document)["metadata"].(Document)[OutOfMemoryKey] = at.UTC().Format(time.RFC3339)
}
