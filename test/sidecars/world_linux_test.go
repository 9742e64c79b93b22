//go:build e2e

package sidecars

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/federator/federator/bootstrap"
	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/dataplane/acceptqueue"
	"github.com/federator/federator/dataplane/envoyprocess"
	"github.com/federator/federator/dataplane/sidecar"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/ingress/ratelimit"
	"github.com/federator/federator/internal/api/grpcbuffers"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/kinds/egress/external"
	"github.com/federator/federator/mesh/capture"
	"github.com/federator/federator/mesh/localcatalog"
	xds "github.com/federator/federator/replica/xdsserver"
	"github.com/federator/federator/source/hostnames/lookup"
	"github.com/federator/federator/telemetry/lrs"
	"github.com/federator/federator/test/internal/cgroup"
	"github.com/federator/federator/test/internal/world"
	"github.com/federator/federator/test/support/envoy"
	"github.com/federator/federator/test/support/installed"
	"github.com/federator/federator/test/support/nameserver"
	"github.com/federator/federator/test/support/parallel"
	"github.com/federator/federator/test/support/xdsserver"
)

func TestMain(m *testing.M) {
	grpcbuffers.Install() // the replicas run in this process
	parallel.Limit(6)
	world.Main(m)
}

const (
	region, cluster = xdsserver.Region, xdsserver.Region + "-1"
	// replicaAddress leads to the current replica from inside every pod.
	replicaAddress = "127.0.0.1:7444"
)

// site is one cluster. It has no kube-proxy, so only a sidecar can reach a cluster IP.
type site struct {
	*world.World
	*xdsserver.Server
	local   *localcatalog.Catalog
	replica atomic.Pointer[xdsserver.Server]
	// names is the replica's DNS server.
	names *nameserver.Server
	// systemRoots, if set, is the file with the sidecars' CA certificates.
	systemRoots string
	onReport    atomic.Pointer[func(lrs.Report)]

	// envoyProgram, if set, runs in place of Envoy.
	envoyProgram string

	// gateway is nil in a single network.
	gateway *pod

	services map[catalog.ServiceName]localcatalog.Service
	objects  localcatalog.Objects
}

func newSite(t testing.TB, otherRegions ...string) *site {
	w := &site{World: world.New(t, append([]string{region}, otherRegions...)...)}
	w.Patience = xdsserver.Patience
	w.startCluster(xdsserver.NewDomain(t, xdsserver.TrustDomain), region)
	return w
}

func (w *site) startCluster(domain *xdsserver.Domain, in string) {
	federated := catalog.New(in, region)
	w.services, w.local = map[catalog.ServiceName]localcatalog.Service{}, xdsserver.Cluster(w, federated)
	w.local.SetServiceRanges([]netip.Prefix{netip.MustParsePrefix("10.96.0.0/16")})
	w.local.SetReady()
	w.names = nameserver.New(w)
	w.Server = xdsserver.With(w, domain, federated, func(c *xds.Config) {
		c.Local = w.local
		c.External = external.NewDirectory(federated, c.Zone, lookup.Through(w.names.Dial), c.Log)
		go c.External.Run(w.Context())
		c.Reported = func(r lrs.Report) {
			if receive := w.onReport.Load(); receive != nil {
				(*receive)(r)
			}
		}
		c.Register = append(c.Register, ratelimit.New(ratelimit.Config{
			Region: ratelimit.Region{Siblings: func() []catalog.Replica { return nil }},
			ServerLimits: func(service traffic.Name, server identity.ID) []traffic.RateLimit {
				return w.replica.Load().RateLimitsOf(service, server)
			},
			Caller:  xds.CallerOf,
			Metrics: c.Metrics,
		}).RegisterForEnvoys)
	})
	w.Object(catalog.KindPolicy, catalog.DefaultPolicy, catalog.Policy{Ramp: new(catalog.Duration)})
	w.replica.Store(w.Server)
}

// clusterIn returns a second cluster of the trust domain, with a replica of its own.
func (w *site) clusterIn(region string) *site {
	other := &site{World: w.World}
	other.startCluster(w.Domain, region)
	return other
}

// startReplica starts a replica that knows nothing of the streams of the stopped one.
func (w *site) startReplica() {
	w.replica.Store(xdsserver.WithSidecars(w, w.Domain, w.Catalog, w.local))
}

type pod struct {
	*world.Machine
	w       *site
	spec    localcatalog.Pod
	dir     string
	process *world.Process
	// editBootstrap, if set, changes the bootstrap of its sidecar.
	editBootstrap func(bootstrap.Document)
	// limits are those of its sidecar, which then runs in container.
	limits    cgroup.Limits
	container *world.Container
}

// pod starts a pod NAMESPACE/NAME without a sidecar. Its account is its name up to a hyphen, which is also its label app.
func (w *site) pod(name string) *pod { return w.podIn(w.Self.Region, name) }

func (w *site) podIn(region, name string) *pod {
	namespace, name, _ := strings.Cut(name, "/")
	account, _, _ := strings.Cut(name, "-")
	host := w.Machine(region, namespace+"-"+name)
	p := &pod{Machine: host, w: w, dir: filepath.Join(w.Dir, namespace+"-"+name), spec: localcatalog.Pod{
		PodName: sidecar.PodName{Namespace: namespace, Name: name}, UID: namespace + "/" + name, Account: account,
		Addresses: []netip.Addr{host.IP()}, Labels: map[string]string{"app": account},
	}}
	w.local.SetPod(p.spec)
	return p
}

// meshed starts a pod with a sidecar.
func (w *site) meshed(name string) *pod { return w.pod(name).inject() }

// inject starts the sidecar, and returns when it is ready.
func (p *pod) inject() *pod {
	w := p.w
	p.spec.Sidecar = true
	w.local.SetPod(p.spec)
	b := p.writeIdentity()
	node := sidecar.Node{Pod: p.spec.Name, Addresses: p.spec.Addresses, Secrets: p.dir, SystemRoots: w.systemRoots}
	p.relayToReplica()
	config := b.Sidecar(node, filepath.Join(p.dir, "admin.sock"))
	config = bootstrap.LimitMemory(config, fmt.Sprint(p.limits.Memory))
	if p.editBootstrap != nil {
		p.editBootstrap(config)
	}
	p.startEnvoy(config)
	p.capture()
	w.Await("the sidecar of "+p.spec.Name+" to be ready", func() error {
		return expect(p.get(fmt.Sprintf("127.0.0.1:%d", sidecar.StatusPort), sidecar.ReadyPath), "200 LIVE")
	})
	return p
}

func (p *pod) capture() {
	p.w.Must(capture.Install(capture.Config{Namespace: fmt.Sprintf("/proc/%d/ns/net", p.process.PID())}))
}

func (p *pod) writeIdentity() *bootstrap.Config {
	b := &bootstrap.Config{
		TrustDomain: xdsserver.TrustDomain, Servers: []*pb.XDSServer{{Address: replicaAddress}}, Node: p.spec.Name,
		Locality: catalog.Locality{Region: p.w.Self.Region}, SVID: filepath.Join(p.dir, "svid"), CPU: acceptqueue.CPU(p.limits.MilliCPU),
	}
	p.w.Must(os.MkdirAll(b.SVID, 0o755))
	p.w.Renew(b.SVID, p.spec.Namespace+"/"+p.spec.Account, time.Now())
	for name, text := range b.EnvoySecrets() {
		p.w.Must(os.WriteFile(filepath.Join(p.dir, name), text, 0o644))
	}
	return b
}

func (p *pod) startEnvoy(config any) {
	w := p.w
	text, err := json.Marshal(config)
	w.Must(err)
	file := filepath.Join(p.dir, "envoy.json")
	w.Must(os.WriteFile(file, text, 0o644))
	w.Must(filepath.WalkDir(p.dir, func(path string, _ fs.DirEntry, _ error) error { return os.Lchown(path, sidecar.User, sidecar.User) }))
	cmd := envoy.Command(w, file, append(envoyprocess.Flags(), "-l", "error", "--file-flush-interval-msec", "100")...)
	cmd.Path, err = publicEnvoy()
	w.Must(err)
	if w.envoyProgram != "" {
		cmd.Path = w.envoyProgram
	}
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: sidecar.User, Gid: sidecar.User}}
	machine := p.Machine
	if p.limits != (cgroup.Limits{}) {
		p.container = p.Container(p.limits)
		machine = p.container.Machine
	}
	p.process = machine.Launch("envoy", cmd)
}

// publicEnvoy returns a path of Envoy that the sidecar's user can reach. world.Main removes it.
var publicEnvoy = sync.OnceValues(func() (string, error) {
	path := filepath.Join(os.TempDir(), "envoy")
	if os.Link(installed.Envoy(), path) == nil {
		return path, nil
	}
	return path, exec.Command("cp", installed.Envoy(), path).Run()
})

func (p *pod) relayToReplica() {
	p.accept(replicaAddress, func(inside net.Conn) {
		outside, err := net.Dial("tcp", p.w.replica.Load().Address)
		if err != nil {
			return
		}
		var up sync.WaitGroup
		up.Go(func() {
			_, _ = io.Copy(outside, inside)
			_ = outside.Close()
		})
		_, _ = io.Copy(inside, outside)
		_ = inside.Close()
		up.Wait()
	})
}

// accept serves an address of the pod until the test ends.
func (p *pod) accept(address string, serve func(net.Conn)) {
	l, err := p.Listen("tcp", address)
	p.w.Must(err)
	context.AfterFunc(p.w.Context(), func() { _ = l.Close() })
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			go func() {
				defer conn.Close()
				serve(conn)
			}()
		}
	}()
}

// service sets a Service NAMESPACE/NAME that selects the account of the first pod, and returns its address. Its one
// port has a protocol as its name, and leads to the same number.
func (w *site) service(name, protocol string, port uint16, pods ...*pod) netip.AddrPort {
	parsed, err := catalog.ParseServiceName(name)
	w.Must(err)
	s, known := w.services[parsed]
	if !known {
		n := len(w.services) + 10
		s = localcatalog.Service{Name: parsed, Addresses: []netip.Addr{netip.AddrFrom4([4]byte{10, 96, byte(n >> 8), byte(n)})}}
	}
	s.Ports, s.Endpoints = []localcatalog.Port{{Name: protocol, Number: port}}, nil
	for _, p := range pods {
		s.Selector = pods[0].spec.Labels
		s.Endpoints = append(s.Endpoints, localcatalog.Endpoint{Address: p.IP(), Ports: map[string]uint16{protocol: port}, Pod: p.spec.UID})
	}
	w.setService(s)
	return netip.AddrPortFrom(s.Addresses[0], port)
}

func (w *site) setService(s localcatalog.Service) {
	w.services[s.Name] = s
	w.local.SetService(s)
}

// route replaces the cluster's routes by one of a namespace, for a Service of shop.
func (w *site) route(namespace, parent string, rules ...traffic.RouteRule) {
	w.objects.Traffic = []*traffic.Object{{
		Origin: traffic.Origin{Kind: traffic.HTTPRoute, Cluster: cluster, Namespace: namespace, Name: parent},
		Route:  &traffic.Route{Parents: []traffic.Parent{{Service: traffic.Name{Namespace: "shop", Name: parent}}}, Rules: rules},
	}}
	w.local.SetObjects(w.objects)
}

func (w *site) removeRoutes() {
	w.objects.Traffic = nil
	w.local.SetObjects(w.objects)
}

// to is a rule that sends a path prefix to a Service of shop.
func to(prefix, service string, port uint16) traffic.RouteRule {
	backend := traffic.Backend{Service: traffic.Name{Namespace: "shop", Name: service}, Port: port, Weight: 1}
	return traffic.RouteRule{Matches: []traffic.Match{{Path: prefix}}, Action: traffic.Action{Backends: []traffic.Backend{backend}}}
}
