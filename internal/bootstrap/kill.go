package bootstrap

import (
	"time"

	"github.com/federator/federator/internal/xds/ir"
)

// NoteOutOfMemory makes the next Envoy with a bootstrap tell the replicas that its predecessor was killed.
func NoteOutOfMemory(bootstrap Document, at time.Time) {
	bootstrap["node"].(Document)["metadata"].(Document)[ir.OutOfMemoryKey] = at.UTC().Format(time.RFC3339)
}
