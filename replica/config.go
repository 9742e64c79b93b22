package replica

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"path/filepath"
	"strings"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/publiczone"
	"github.com/federator/federator/dns"
	"github.com/federator/federator/federation/addresses"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/mesh/inject"
	"github.com/federator/federator/peering/membership"
)

// Config is the runtime configuration of a replica. Its identity (trust domain, region, cluster, name and
// advertised addresses) is set by init or join, and is stored in its data directory.
type Config struct {
	// DataDir is the replica's data directory, made by init or join. Default /var/lib/federator.
	DataDir string `json:"dataDir"`
	// Zone is the DNS zone of the federation, of up to 100 characters. It must be the same on all replicas. Default
	// "clusterset.local".
	Zone string `json:"zone,omitempty"`
	// Services is the path of a services file, which is watched for changes; empty for none.
	Services string `json:"services,omitempty"`
	// DefaultCheckNetworks are the networks in which a listed endpoint without a health check gets a default one, and in which
	// the nodes of a Kubernetes cluster are probed. An empty list turns both off. Default: all, or those in the environment variable
	// FEDERATOR_DEFAULT_CHECK_NETWORKS, separated by commas.
	DefaultCheckNetworks []netip.Prefix `json:"defaultCheckNetworks,omitzero"`
	// Kubernetes configures the replica's Kubernetes cluster, if it has one. It can be combined with a
	// services file.
	Kubernetes Kubernetes `json:"kubernetes,omitzero"`
	// Advertise overrides the addresses that init or join stored. The addresses of a pod change at every start. The agent
	// stores them, so an omitted field keeps its last value.
	Advertise Advertise `json:"advertise,omitempty"`
	Listen    Listen    `json:"listen,omitempty"`
	DNS       DNS       `json:"dns,omitempty"`
	Raft      Raft      `json:"raft,omitempty"`
	// PublicDNS publishes the host names of ingress gateways in a delegated zone, and serves it. Default: off.
	PublicDNS publiczone.Config `json:"publicDNS,omitzero"`
	// BundleEndpoint serves the bundle to other trust domains, and the JWT keys to clouds.
	BundleEndpoint BundleEndpoint `json:"bundleEndpoint,omitzero"`
	// Signer is the socket of federator-pkcs11, whose CA then certifies each root. It takes effect only in
	// the authority region. Default: none.
	Signer string `json:"signer,omitempty"`
	// AlarmCredentials is a file with the credentials for the URLs of alarms and latency queries. It is read at every poll.
	// Default: none; in a pod, the key credentials.yaml of the Secret federator-alarms.
	AlarmCredentials string `json:"alarmCredentials,omitempty"`
	// LeafLifetime is the lifetime of a replica's certificate, which is renewed after half of it. 1 minute to
	// 720h, default 24h.
	LeafLifetime catalog.Duration `json:"leafLifetime,omitempty"`
	Log          Log              `json:"log,omitempty"`
}

// Kubernetes configures how the replica works with its Kubernetes cluster.
type Kubernetes struct {
	// Enabled turns on exports from the cluster and imports into it. Default false.
	Enabled bool `json:"enabled,omitempty"`
	// Kubeconfig is a kubeconfig file. Empty means the service account of the pod
	// that the replica runs in.
	Kubeconfig string `json:"kubeconfig,omitempty"`
	// Context is a context of that file; empty means its current one.
	Context string `json:"context,omitempty"`
	// Namespace holds the Lease that elects the replica that writes to the cluster. It must be the same for
	// all replicas of the cluster. Default: the pod's namespace, else "federator-system".
	Namespace string `json:"namespace,omitempty"`
	// SVIDLifetime is the lifetime of the pod certificates that this replica signs, including those for other
	// clusters of its region. Pods renew after half of it. 5 minutes to 24h, default 1h.
	SVIDLifetime catalog.Duration `json:"svidLifetime,omitempty"`
	// MergeWithServicesFile lets an export add its endpoints to the service of the same name in the services file.
	// It must be the same for all replicas of the cluster. Default false: the source that was first keeps the name.
	MergeWithServicesFile bool `json:"mergeWithServicesFile,omitempty"`
	// Sidecars configures the injection of transparent sidecars into the cluster's pods. Default: off.
	Sidecars inject.Options `json:"sidecars,omitzero"`
	// Ingress makes the replica serve the cluster's Gateways. It requires the ingress controller. Default: off.
	Ingress ingress.InstallationOptions `json:"ingress,omitzero"`
}

// Advertise holds the addresses and the zone that a replica publishes. An empty field keeps its stored value.
type Advertise struct {
	// Peer is the HOST:PORT at which other machines reach the mTLS port.
	Peer string `json:"peer,omitempty"`
	// Gossip is the same for gossip. With port 9, the replica gossips only over TCP.
	Gossip string `json:"gossip,omitempty"`
	// DNS is the same for DNS. It is shown to operators, and used for the name ns.dns.ZONE.
	DNS string `json:"dns,omitempty"`
	// Zone is the zone that the replica is in.
	Zone string `json:"zone,omitempty"`
	// Siblings is an additional TCP address of the replicas in the same region and cluster. It is host:port
	// with NAME in place of the replica's name, such as NAME.federator-peers.federator-system.svc:7443. The
	// replicas use it to find each other when all their addresses have changed at once.
	Siblings string `json:"siblings,omitempty"`
	// XDS is the IP address at which the workloads and gateways of the replica's own network reach its xDS port, which then
	// listens on all addresses. Set it if they cannot reach the peer address, as behind NAT. It is not stored.
	XDS string `json:"xds,omitempty"`
}

func (a Advertise) validate() error {
	var errs []error
	for name, address := range map[string]string{"advertise.peer": a.Peer, "advertise.gossip": a.Gossip} {
		if address != "" {
			errs = append(errs, validateReachable(name, address))
		}
	}
	for name, address := range map[string]string{"advertise.dns": a.DNS, "advertise.siblings": a.Siblings} {
		if address != "" {
			errs = append(errs, addresses.ValidateHostPort(name, address))
		}
	}
	if ip, err := netip.ParseAddr(a.XDS); a.XDS != "" && (err != nil || ip.IsUnspecified() || ip.Zone() != "") {
		errs = append(errs, fmt.Errorf("advertise.xds %q: expected an IP address without a port, for example 10.0.0.5", a.XDS))
	}
	if a.Zone != "" {
		errs = append(errs, catalog.ValidateLabel("advertise.zone", a.Zone))
	}
	if a.Siblings != "" && !strings.Contains(a.Siblings, membership.SiblingName) {
		errs = append(errs, fmt.Errorf("advertise.siblings %q: expected %s in place of the name of a replica, as in %s.federator-peers:7443", a.Siblings, membership.SiblingName, membership.SiblingName))
	}
	return errors.Join(errs...)
}

// Listen holds the addresses a replica listens on, each host:port.
type Listen struct {
	// Peer is the mTLS port. Default: the port of the advertised peer address, on
	// the advertised host if that is an address of this machine.
	Peer string `json:"peer,omitempty"`
	// Gossip is the UDP port for gossip and heartbeats. Default: from the advertised gossip address.
	Gossip string `json:"gossip,omitempty"`
	// DNS are the UDP and TCP addresses of the DNS server. Default: the advertised
	// DNS address; none means no DNS.
	DNS []string `json:"dns,omitempty"`
	// HTTP serves /metrics, /healthz and /readyz. Default "127.0.0.1:7480"; "off" turns it off. It is
	// plaintext HTTP, so prefer a loopback address.
	HTTP string `json:"http,omitempty"`
	// Outside answers your DNS provider or CDN in plain HTTP, for the services with outsideTraffic, and serves nothing else.
	// Default "off"; in a pod ":7481".
	Outside string `json:"outside,omitempty"`
	// XDSPort is the port of xDS, at the host of the mTLS port; 0 turns it off. Default: 7444 if the mTLS port is 7443, else
	// off.
	XDSPort *int `json:"xdsPort,omitempty"`
	// Socket is the path of the socket for local commands, of up to 103 bytes. Default DATADIR/federator.sock.
	Socket string `json:"socket,omitempty"`
}

// BundleEndpoint configures the HTTPS endpoint that serves the SPIFFE bundle without authentication.
type BundleEndpoint struct {
	// Listen is the HOST:PORT to listen on. Default: none.
	Listen string `json:"listen,omitempty"`
	// Certificate is a PEM file, which is read again when it changes. Without it the endpoint presents an SVID.
	Certificate string `json:"certificate,omitempty"`
	// Key is the PEM file of its key.
	Key string `json:"key,omitempty"`
}

func (b BundleEndpoint) validate() error {
	switch {
	case b == BundleEndpoint{}:
		return nil
	case (b.Certificate == "") != (b.Key == ""):
		return errors.New("bundleEndpoint: expected both certificate and key, or neither")
	}
	return addresses.ValidateHostPort("bundleEndpoint.listen", b.Listen)
}

// DNS configures the answers.
type DNS struct {
	// TTL is the TTL of answers, 1s to 24h in whole seconds. Default 1s.
	TTL *catalog.Duration `json:"ttl,omitempty"`
	// TrustedECS lists the senders whose EDNS client subnet option is trusted.
	TrustedECS []netip.Prefix `json:"trustedECS,omitempty"`
	// Resolvers lists shared resolvers. Their answers are distributed by weight, even if the resolver's own
	// address is in a known client network.
	Resolvers []netip.Prefix `json:"resolvers,omitempty"`
	// ClusterResolvers lists resolvers outside the replica's Kubernetes cluster that serve only its pods, such as
	// Cloud DNS for GKE. They get clusterset IPs.
	ClusterResolvers []netip.Prefix `json:"clusterResolvers,omitempty"`
}

// Raft tunes the region's log.
type Raft struct {
	// SnapshotThreshold is the number of log entries that triggers a snapshot; 16 to 1000000, default 8192.
	// A log that is slow to replay triggers one earlier.
	SnapshotThreshold uint64 `json:"snapshotThreshold,omitempty"`
	// DeadServerAfter is how long a standby may be dead before it is removed from Raft until it returns. A
	// live standby replaces a dead voter immediately. 1s to 24h, default 10m.
	DeadServerAfter catalog.Duration `json:"deadServerAfter,omitempty"`
}

// Log configures what the agent writes to standard error.
type Log struct {
	// Level is one of debug, info, warn and error. Default info.
	Level string `json:"level,omitempty"`
	// Format is either text or json. Default text. Logs go to standard error.
	Format string `json:"format,omitempty"`
}

// WithDefaults returns the configuration with defaults in the unset fields.
func (c Config) WithDefaults() Config {
	c.Zone = cmp.Or(c.Zone, "clusterset.local")
	c.Zone = strings.ToLower(strings.TrimSuffix(c.Zone, "."))
	c.Listen.HTTP = cmp.Or(c.Listen.HTTP, "127.0.0.1:7480")
	c.Listen.Socket = cmp.Or(c.Listen.Socket, filepath.Join(c.DataDir, "federator.sock"))
	if c.DefaultCheckNetworks == nil {
		c.DefaultCheckNetworks = []netip.Prefix{netip.MustParsePrefix("0.0.0.0/0"), netip.MustParsePrefix("::/0")}
	}
	if c.DNS.TTL == nil {
		ttl := catalog.Duration(dns.DefaultTTL)
		c.DNS.TTL = &ttl
	}
	c.Raft.SnapshotThreshold = cmp.Or(c.Raft.SnapshotThreshold, 8192)
	c.Raft.DeadServerAfter = cmp.Or(c.Raft.DeadServerAfter, catalog.Duration(10*time.Minute))
	c.LeafLifetime = cmp.Or(c.LeafLifetime, catalog.Duration(24*time.Hour))
	if c.Kubernetes.Enabled {
		c.Kubernetes.SVIDLifetime = cmp.Or(c.Kubernetes.SVIDLifetime, catalog.Duration(identity.WorkloadTTL))
	}
	c.Kubernetes.Sidecars = c.Kubernetes.Sidecars.WithDefaults()
	c.PublicDNS = c.PublicDNS.WithDefaults()
	c.Log.Level = cmp.Or(c.Log.Level, "info")
	c.Log.Format = cmp.Or(c.Log.Format, "text")
	return c
}

// Validate reports every invalid field. Call [Config.WithDefaults] first.
func (c Config) Validate() error {
	var errs []error
	bad := func(format string, args ...any) { errs = append(errs, fmt.Errorf(format, args...)) }
	if c.DataDir == "" {
		bad("dataDir: expected a directory, found none; pass --data-dir")
	}
	for label := range strings.SplitSeq(c.Zone, ".") {
		if err := catalog.ValidateLabel("zone label", label); err != nil {
			bad("zone %q: %w", c.Zone, err)
		}
	}
	for name, addr := range map[string]string{"listen.peer": c.Listen.Peer, "listen.gossip": c.Listen.Gossip} {
		if addr != "" {
			errs = append(errs, addresses.ValidateHostPort(name, addr))
		}
	}
	errs = append(errs, c.Advertise.validate(), c.BundleEndpoint.validate(), c.Kubernetes.Sidecars.Validate(), c.PublicDNS.Validate())
	if c.Listen.HTTP != "off" {
		errs = append(errs, addresses.ValidateHostPort("listen.http", c.Listen.HTTP))
	}
	if c.Listen.Outside != "" && c.Listen.Outside != "off" {
		errs = append(errs, addresses.ValidateHostPort("listen.outside", c.Listen.Outside))
	}
	for i, addr := range c.Listen.DNS {
		errs = append(errs, addresses.ValidateHostPort(fmt.Sprintf("listen.dns[%d]", i), addr))
	}
	if n := c.Listen.XDSPort; n != nil && (*n < 0 || *n > 65535) {
		bad("listen.xdsPort: expected a port from 1 to 65535, or 0 for none, found %d", *n)
	}
	ttl := time.Duration(*c.DNS.TTL)
	if ttl < time.Second || ttl > 24*time.Hour || ttl%time.Second != 0 {
		bad("dns.ttl: expected whole seconds from 1s to 24h, found %s", ttl)
	}
	errs = append(errs,
		within("leafLifetime", c.LeafLifetime, time.Minute, 720*time.Hour),
		within("raft.deadServerAfter", c.Raft.DeadServerAfter, time.Second, 24*time.Hour))
	if life := c.Kubernetes.SVIDLifetime; life != 0 { // zero without Kubernetes
		errs = append(errs, within("kubernetes.svidLifetime", life, identity.MinWorkloadTTL, identity.MaxWorkloadTTL))
	}
	if n := c.Raft.SnapshotThreshold; n < 16 || n > 1_000_000 {
		bad("raft.snapshotThreshold: expected 16 to 1000000, found %d", n)
	}
	if k := c.Kubernetes; !k.Enabled && (k.Kubeconfig+k.Context+k.Namespace != "" || k.Sidecars.Enabled || k.Ingress.Enabled) {
		bad("kubernetes.enabled: expected true when other fields of kubernetes are set, found false")
	} else if err := catalog.ValidateLabel("kubernetes.namespace", k.Namespace); k.Namespace != "" && err != nil {
		errs = append(errs, err)
	} else if k.Context != "" && k.Kubeconfig == "" {
		bad("kubernetes.context: expected kubernetes.kubeconfig as well, because a pod's service account has no contexts")
	}
	switch c.Log.Level {
	case "debug", "info", "warn", "error":
	default:
		bad("log.level: expected debug, info, warn or error, found %q", c.Log.Level)
	}
	if c.Log.Format != "text" && c.Log.Format != "json" {
		bad("log.format: expected text or json, found %q", c.Log.Format)
	}
	return errors.Join(errs...)
}

func within(name string, d catalog.Duration, low, high time.Duration) error {
	if v := time.Duration(d); v < low || v > high {
		return fmt.Errorf("%s: expected %s to %s, found %s", name, low, high, v)
	}
	return nil
}

// validateReachable rejects an advertised address that no other machine can reach, on any network.
func validateReachable(name, addr string) error {
	if err := addresses.ValidateHostPort(name, addr); err != nil {
		return err
	}
	host, port, _ := net.SplitHostPort(addr)
	ip := net.ParseIP(host)
	// A link-local IPv6 address needs an interface name, which differs between machines.
	unreachable := ip.IsUnspecified() || ip.IsMulticast() || ip.Equal(net.IPv4bcast) || (ip.To4() == nil && ip.IsLinkLocalUnicast())
	if host == "" || port == "0" || unreachable {
		return fmt.Errorf("%s %q: expected HOST:PORT at which other replicas reach this one, for example 10.0.0.5:7443; other replicas cannot connect to this address", name, addr)
	}
	return nil
}
