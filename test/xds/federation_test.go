//go:build e2e

package xds

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"net"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/host/child"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/requests"
	"github.com/federator/federator/test/support/xdsserver"
)

var upgradeFrom = flag.String("upgrade-from", "", "the `program` from which TestThreeRegions upgrades")

// shop is a federation of agents with a server of shop/checkout in each region, which requires
// mTLS, and each kind of client in west. All is set up by the command line.
type shop struct {
	*fleet.Fleet
	root       *testing.T // what is started lives as long
	west, east *fleet.Replica
	servers    map[string]*server
	bootstraps map[string]string // of the servers
	clients    map[string]client
	build      string // of this checkout
	frontend   string // the folder of the clients' SVID
}

func TestThreeRegions(t *testing.T) {
	if testing.Short() {
		t.Skip("starts many processes; run without -short")
	}
	t.Parallel()
	s := newShop(t)
	for _, step := range []struct {
		name string
		lost int // calls of each client: the one in flight, where a server dies
		do   func(*testing.T)
	}{
		{"the replicas are upgraded one by one", 0, s.upgrade},
		{"operators see the clients", 0, s.seen},
		{"a refusal is named", 0, s.refusal},
		{"a workload with a rejected certificate is named", 0, s.rejection},
		{"mtls require names a service whose server has the same identity", 0, s.sharedIdentity},
		{"a region is evacuated and back", 0, s.evacuation},
		{"clients leave each replica that is lost", 0, s.replicasLost},
		{"a region is killed and back", 1, s.regionKilled},
		{"clients fail over without any replica", 1, s.alone},
	} {
		if !t.Run(step.name, func(t *testing.T) {
			s.TB = t
			defer func() { s.TB = s.root }()
			losing(t, step.lost, s.clients, func() { step.do(t) })
		}) {
			return
		}
	}
}

func newShop(t *testing.T) *shop {
	binary := fleet.Program(t)
	s := &shop{
		Fleet:      fleet.New(t, cmp.Or(*upgradeFrom, binary)),
		build:      binary,
		root:       t,
		servers:    map[string]*server{},
		bootstraps: map[string]string{},
	}
	regions, addresses := []string{"east", "west", "south"}, map[string]string{}
	for _, region := range regions {
		addresses[region] = s.Address()
		s.Serve(region, fmt.Sprintf("services: [{name: shop/checkout, identities: [shop/checkout], ports: [{port: 9000}], endpoints: [{address: %s}]}]", addresses[region]))
	}
	s.Grow(1, regions...)
	s.west, s.east = s.Replicas("west")[0], s.Replicas("east")[0]
	s.Join(s.west, "west", "west-1")
	s.Join(s.west, "west", "west-2")
	s.Voters("west")
	s.done(s.east, "apply", "-f", s.Write("policy.yaml", requests.PolicyDocument("default", "{regionOrder: [south, east], ramp: 1s}")))
	s.done(s.east, "mtls", "require", "shop/checkout", "--allow", "shop/frontend")
	s.frontend = s.svid(s.west, "shop/frontend")
	for _, region := range regions {
		r := s.Replicas(region)[0]
		s.says(r, "shop/frontend", "mtls", "list")
		s.bootstraps[region] = s.done(r, "xds", "bootstrap", "--svid", s.svid(r, "shop/checkout")).Out
		s.servers[region] = xdsServer(t, s.bootstraps[region], region, addresses[region]+":9000")
		proxyless(t, s.done(r, "xds", "bootstrap", "--svid", s.frontend).Out, "checkout.shop").reaches(t, region)
	}
	s.connect(t)
	s.reach(t, "west")
	return s
}

// done repeats a command until it succeeds: on a busy machine a region may lack its leader.
func (s *shop) done(r *fleet.Replica, args ...string) fleet.Result {
	s.Helper()
	return s.says(r, "", args...)
}

func (s *shop) says(r *fleet.Replica, text string, args ...string) (result fleet.Result) {
	s.Helper()
	await.Until(s, patience, fmt.Sprintf("%v to say %q", args, text), func() error {
		if result = r.CLI(args...); result.Code != 0 || !strings.Contains(result.Out, text) || strings.Contains(result.Err, "Left out") {
			return errors.New(result.Out + result.Err)
		}
		return nil
	})
	return result
}

func (s *shop) svid(r *fleet.Replica, workload string) string {
	dir := s.root.TempDir()
	s.done(r, "svid", "issue", workload, "--out", dir)
	return dir
}

func (s *shop) bootstrap(node string, more ...string) fleet.Result {
	return s.done(s.west, append([]string{"xds", "bootstrap", "--svid", s.frontend, "--node", node}, more...)...)
}

func (s *shop) connect(t *testing.T) {
	for _, r := range s.Replicas("west") {
		await.Until(t, patience, "the name of all replicas", func() error {
			if found, err := r.Lookup("xds." + fleet.Zone + "."); len(found) != 3 {
				return fmt.Errorf("found %v, %v", found, err)
			}
			return nil
		})
	}
	relayed := s.bootstrap("relayed", "--language", "java", "--relay", freeAddress(t).String())
	_, command, _ := strings.Cut(relayed.Err, "  federator ")
	relay, err := child.Launch(s.Start, filepath.Join(s.Dir, "relay.log"), s.Command(strings.Fields(command)...))
	must.OK(t, err)
	t.Cleanup(relay.Kill)
	s.clients = map[string]client{"grpc": proxyless(t, s.bootstrap("grpc").Out, "checkout.shop"), "relayed": proxyless(t, relayed.Out, "checkout.shop")}
	at := freeAddress(t)
	runEnvoy(t, s.bootstrap("envoy", "--envoy", "--listen", at.String()).Out, at)
	s.clients["envoy"] = through(t, at, "checkout.shop")
}

func (s *shop) reach(t *testing.T, region string) {
	t.Helper()
	for _, c := range s.clients {
		c.reaches(t, region)
	}
}

// listed waits until a client is at a replica that answers, with a subscription in a state.
func (s *shop) listed(asked *fleet.Replica, node, state string) (found *pb.XDSClient) {
	s.Helper()
	await.Until(s, patience, "client "+node+" to be listed as "+state, func() error {
		var all pb.ListXDSClientsResponse
		err := asked.Ask(&all, "xds", "clients")
		for _, found = range all.GetClients() {
			if found.GetNode() == node && slices.ContainsFunc(found.GetSubscriptions(), func(s *pb.XDSSubscription) bool { return s.GetState() == state }) {
				return nil
			}
		}
		return fmt.Errorf("found %v, %v", &all, err)
	})
	return found
}

// upgrade goes to this build from the program that -upgrade-from names, or from itself.
// The steps after it show that the clients still follow.
func (s *shop) upgrade(*testing.T) {
	for _, r := range slices.Concat(s.Replicas("west"), s.Replicas("south"), s.Replicas("east")) {
		r.Stop()
		r.StartWith(s.build)
		r.Ready()
	}
}

func (s *shop) seen(t *testing.T) {
	for node := range s.clients {
		c := s.listed(s.west, node, "acknowledged")
		if c.GetIdentity() != "spiffe://"+fleet.TrustDomain+"/ns/shop/sa/frontend" || c.GetLocality() != "west" {
			t.Errorf("expected shop/frontend in west, found %v", c)
		}
		for _, r := range s.Replicas("west") {
			s.says(r, `"sub_zone": "south-1"`, "xds", "config", "--for", node)
		}
	}
	s.says(s.west, "servers shop/checkout", "xds", "config", "--for", "grpc", "--summary")
	listing := s.says(s.west, "checkout.shop", "xds", "clients").Out
	for _, row := range []string{`client +checkout\.shop +mtls +yes +\d\w+ `, `server +[\d.]+:9000 +mtls +- +\d\w+ `} {
		if !regexp.MustCompile(row).MatchString(listing) {
			t.Errorf("expected a row with %q, found\n%s", row, listing)
		}
	}
	if output := s.bootstrap("node", "--language", "node").Out; !strings.Contains(output, "ignore_resource_deletion") {
		t.Errorf("expected Node to be told to ignore deletions, found %s", output)
	}
	s.west.CLI("xds", "config", "--for", "nobody").Fails(t, 1, "federator xds clients")
	s.says(s.west, "sign-svid", "audit")
}

func (s *shop) refusal(t *testing.T) {
	taken, err := net.Listen("tcp", anyPort)
	must.OK(t, err)
	defer taken.Close()
	at := freeAddress(t)
	runEnvoy(t, s.bootstrap("clumsy", "--envoy", "--listen", at.String(), "--forward", taken.Addr().String()+"=checkout.shop").Out, at)
	s.listed(s.west, "clumsy", "refused")
	for _, r := range s.Replicas("west") { // Envoy is connected to only one of them
		await.Until(s, patience, "check on "+r.Name+" to report Envoy's reason", func() error {
			problems, err := r.Problems()
			if err == nil && !strings.Contains(problems["xds-refused"].GetFound(), "Address already in use") {
				err = fmt.Errorf("found %v", problems)
			}
			return err
		})
	}
}

func (s *shop) rejection(t *testing.T) {
	stranger := xdsserver.NewDomain(t, fleet.TrustDomain).SVID("shop/stranger", time.Now())
	address := strings.Replace(s.west.Peer, ":7443", ":7444", 1)
	await.Until(t, patience, "check to report the workload", func() error {
		if subscribe(t, address, showing(stranger)) == nil {
			t.Fatal("the replica accepts a certificate of an unknown CA")
		}
		problems, err := s.west.Problems()
		if err == nil && !strings.Contains(problems["xds-certificate-rejected"].GetSubject(), "/sa/stranger") {
			err = fmt.Errorf("found %v", problems)
		}
		return err
	})
}

// sharedIdentity starts a server of shop/cart, which declares no identity, with the identity and the port of shop/pay.
func (s *shop) sharedIdentity(t *testing.T) {
	cart := s.Address()
	services := `services: [{name: shop/pay, identities: [shop/default], ports: [{port: 9000}], endpoints: [{address: %s}]},
  {name: shop/cart, ports: [{port: 9000}], endpoints: [{address: %s}]}]`
	s.done(s.west, "apply", s.Write("pay.yaml", fmt.Sprintf(services, s.Address(), cart)))
	xdsServer(t, s.done(s.west, "xds", "bootstrap", "--svid", s.svid(s.west, "shop/default")).Out, "cart", cart+":9000")
	s.says(s.west, "shop/pay", "services")
	s.west.CLI("mtls", "require", "shop/pay").Fails(t, 1, "port 9000 of shop/cart")
}

// evacuateWest accepts the exit code 3, because some services run nowhere else.
func (s *shop) evacuateWest() {
	s.Helper()
	await.Until(s, patience, "west to be evacuated", func() error {
		if result := s.east.CLI("evacuate", "west", "--for", "10m", "--reason", "test"); result.Code != 3 {
			return result.Failure()
		}
		return nil
	})
}

func (s *shop) evacuation(t *testing.T) {
	s.evacuateWest()
	s.reach(t, "south")
	s.done(s.east, "evacuate", "west", "--stop")
	s.reach(t, "west")
}

func (s *shop) replicasLost(t *testing.T) {
	all := s.Replicas("west")
	for i, lost := range all {
		lost.Kill()
		for node := range s.clients {
			s.listed(all[(i+1)%len(all)], node, "acknowledged")
		}
		lost.Start()
		lost.Ready()
	}
	s.evacuation(t)
}

func (s *shop) regionKilled(t *testing.T) {
	s.evacuateWest()
	s.reach(t, "south")
	south := s.Replicas("south")[0]
	south.Kill()
	s.servers["south"].Stop()
	s.reach(t, "east")
	await.Until(t, patience, "south to be withdrawn", func() error {
		if output := s.done(s.west, "xds", "config", "--for", "grpc").Out; strings.Contains(output, "south") {
			return errors.New(output)
		}
		return nil
	})
	south.Start()
	south.Ready()
	s.servers["south"] = xdsServer(s.root, s.bootstraps["south"], "south", s.servers["south"].address)
	s.reach(t, "south")
	s.done(s.east, "evacuate", "west", "--stop")
	s.reach(t, "west")
}

func (s *shop) alone(t *testing.T) {
	// While west and south still ramp, east has a share, which it would keep.
	for node := range s.clients {
		s.says(s.west, `"priority": 2`, "xds", "config", "--for", node)
		s.listed(s.west, node, "acknowledged")
	}
	for _, r := range slices.Concat(s.Replicas("west"), s.Replicas("south"), s.Replicas("east")) {
		r.Kill()
	}
	s.servers["west"].Stop()
	s.reach(t, "south")
}
