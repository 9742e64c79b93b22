package envoy

import (
	"fmt"
	"net/netip"
	"time"

	"github.com/federator/federator/internal/dataplane/envoyprocess"
)

// MetricsPath is the only page of an Envoy's metrics port.
const MetricsPath = envoyprocess.MetricsPath

const (
	MetricsName        = "metrics"
	MetricsIdleTimeout = 5 * time.Minute
	maxSocketPath      = 107
)

// Metrics is the port at which Envoy serves its metrics. The zero value means none.
type Metrics struct {
	Listen netip.AddrPort
	// AdminSocket is the path of the admin interface, which produces the metrics, if that has no port.
	// Only Envoy's own user can connect to it.
	AdminSocket string
}

func (m Metrics) validate() error {
	if len(m.AdminSocket) > maxSocketPath {
		return fmt.Errorf("the path of Envoy's admin socket, %.200s, is longer than %d bytes; pass a shorter directory with --sds-dir", m.AdminSocket, maxSocketPath)
	}
	return nil
}
