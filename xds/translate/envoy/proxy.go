package envoy

import (
	"fmt"
	"maps"
	"net/netip"
	"path"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/structpb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/dataplane/envoyprocess"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
)

// Proxy describes the ports of one Envoy. Its bootstrap carries it in node.metadata.federator.
type Proxy struct {
	// Listen is the port for HTTP and gRPC to any service, by its host name; zero for none.
	Listen netip.AddrPort `json:"listen,omitzero"`
	// Services are those that Listen leads to, as NAMESPACE/NAME or NAMESPACE/*; none means all.
	Services []string `json:"services,omitempty"`
	// Forward has a TCP port for each NAME.NAMESPACE[:PORT].
	Forward map[netip.AddrPort]string `json:"forward,omitempty"`
	// Serve takes connections at each address, by mTLS where a policy says so, and passes them
	// on to a local program.
	Serve map[netip.AddrPort]netip.AddrPort `json:"serve,omitempty"`
	// Secrets is the directory of the files of [bootstrap.Config.EnvoySecrets].
	Secrets string `json:"secrets"`
	// Metrics is entirely in the bootstrap, and unknown to the replicas.
	Metrics Metrics `json:"-"`
}

const (
	// MaxProxyEntries limits the services and ports of a proxy together.
	MaxProxyEntries = 1000
)

// Validate reports the first problem.
func (p *Proxy) Validate() error {
	if n := len(p.Services) + len(p.Forward) + len(p.Serve); n > MaxProxyEntries {
		return fmt.Errorf("expected at most %d services and ports, found %d; name whole namespaces as NAMESPACE/*", MaxProxyEntries, n)
	}
	if !path.IsAbs(p.Secrets) || len(p.Secrets) > ir.MaxName {
		return fmt.Errorf("directory %.80q: expected an absolute path of at most %d bytes", p.Secrets, ir.MaxName)
	}
	for _, s := range p.Services {
		namespace, all := strings.CutSuffix(s, "/*")
		if _, err := catalog.ParseServiceName(s); err != nil && (!all || catalog.ValidateLabel("", namespace) != nil) {
			return fmt.Errorf("service %.80q: expected NAMESPACE/NAME or NAMESPACE/*, for example shop/checkout", s)
		}
	}
	for _, target := range p.Forward {
		if name, _ := ir.ParseTarget(target, ""); name.Name == "" || len(target) > ir.MaxName {
			return fmt.Errorf("target %.80q: expected NAME.NAMESPACE[:PORT], for example db.shop:5432", target)
		}
	}
	for at, program := range p.Serve {
		if overlap(at, program) {
			return fmt.Errorf("%s would forward to itself at %s: expected the program on another port or address", at, program)
		}
	}
	if err := p.Metrics.validate(); err != nil {
		return err
	}
	return p.validatePorts()
}

func (p *Proxy) validatePorts() error {
	all := append(InOrder(p.Forward), InOrder(p.Serve)...)
	if p.Listen.IsValid() {
		all = append(all, p.Listen)
	}
	if p.Metrics.Listen.IsValid() {
		all = append(all, p.Metrics.Listen)
	}
	for i, at := range all {
		if at.Port() == 0 || at.Addr().Zone() != "" {
			return fmt.Errorf("address %.80q: expected IP:PORT with a port from 1 to 65535", at)
		}
		if slices.ContainsFunc(all[:i], func(other netip.AddrPort) bool { return overlap(at, other) }) {
			return fmt.Errorf("port %d is given twice: expected one use of each", at.Port())
		}
	}
	return nil
}

func overlap(a, b netip.AddrPort) bool {
	return a == b || a.Port() == b.Port() && (a.Addr().IsUnspecified() || b.Addr().IsUnspecified())
}

func InOrder[V any](m map[netip.AddrPort]V) []netip.AddrPort {
	return slices.SortedFunc(maps.Keys(m), netip.AddrPort.Compare)
}

// routed returns the patterns of the services behind the HTTP port.
func (p *Proxy) routed() []string {
	if len(p.Services) == 0 && p.Listen.IsValid() {
		return []string{ir.Wildcard}
	}
	return slices.Clone(p.Services)
}

// reached returns the patterns of all services that the proxy needs clusters for.
func (p *Proxy) reached() []string {
	patterns := p.routed()
	for _, at := range InOrder(p.Forward) {
		name, _ := ir.ParseTarget(p.Forward[at], "")
		patterns = append(patterns, name.String())
	}
	return patterns
}

// readProxy parses the metadata of a node. An Envoy with a hand-written bootstrap has none, and
// gets all clusters and no listeners.
func readProxy(metadata *structpb.Value) (*Proxy, error) {
	p := &Proxy{Secrets: DefaultSVID}
	if metadata == nil {
		p.Services = []string{ir.Wildcard}
		return p, nil
	}
	if err := translate.DecodeMetadata(metadata, p); err != nil {
		return nil, err
	}
	return p, p.Validate()
}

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
