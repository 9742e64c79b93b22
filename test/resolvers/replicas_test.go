//go:build e2e && linux

package resolvers

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/federator/federator/test/internal/world"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/requests"
	"github.com/federator/federator/test/support/suite"
)

// expectRcode returns an error unless the query for a service that does not exist gets a response code.
func expectRcode(r *fleet.Replica, rcode string) error {
	if _, err := r.Lookup(fleet.ServiceName("pay/api")); err == nil || !strings.HasSuffix(err.Error(), rcode) {
		return fmt.Errorf("expected %s, found %v", rcode, err)
	}
	return nil
}

func awaitDNS(w *world.World, r *fleet.Replica) {
	w.Await("DNS to answer", func() error {
		_, err := r.Lookup("ns.dns." + fleet.Zone + ".")
		return err
	})
}

func TestRegionThatNeverStartedCausesNoRefusal(t *testing.T) {
	t.Parallel()
	w := world.New(t, "west", "north")
	w.Federate(world.Region{Name: "west"})
	west := w.Replica("west")
	w.Must(w.Place("north", "north-0").JoinBy(west.Token()))
	west.Stop()
	west.Start()
	awaitDNS(w, west)
	w.Must(expectRcode(west, "NXDOMAIN"))
}

func TestRefusalsEndWhileARegionStaysDown(t *testing.T) {
	suite.Full.Require(t)
	t.Parallel()
	w := world.New(t, "west", "east", "north")
	w.Federate(world.Region{Name: "west"}, world.Region{Name: "east"})
	w.Apply(requests.Document("StaticService", "shop/web", "{ports: [{name: http, port: 8080}], endpoints: [{address: 10.1.0.99}]}"))
	w.Await("a published round-trip time, which shows that east has run", func() error {
		r := w.Replica("west").CLI("resolve", "shop/web", "--from", "east")
		if !regexp.MustCompile(`west +100% +[\d.]+[µm]s`).MatchString(r.Out) {
			return errors.New(r.Out + r.Err)
		}
		return nil
	})
	w.Replica("east").Kill()
	w.Federate(world.Region{Name: "north"})
	north := w.Replica("north")
	awaitDNS(w, north)
	w.Must(expectRcode(north, "REFUSED"))
	w.Await("the refusals to end", func() error { return expectRcode(north, "NXDOMAIN") })
}

func TestCheckReportsSettingsThatDiffer(t *testing.T) {
	t.Parallel()
	w := world.Start(t, world.Region{Name: "west", Replicas: 2}, world.Region{Name: "east"})
	west, east := w.Replicas("west"), w.Replica("east")
	west[1].Stop()
	west[1].Start("--config", w.File("agent.yaml", "dns: {ttl: 30s}"))
	east.Stop()
	east.Start("--zone-name", "clusterset.internal")
	for _, want := range []string{`"clusterset.internal" on east/east-0`, `"30s" on west/west-1`} {
		w.Await("check to report "+want, func() error {
			if out := west[0].CLI("check").Out; !strings.Contains(out, want) {
				return errors.New(out)
			}
			return nil
		})
	}
}

func TestCheckProbesAResolver(t *testing.T) {
	t.Parallel()
	w := world.Start(t, world.Region{Name: "west"})
	r := w.Replica("west")
	printed := r.CLI("dns", "config", "dnsmasq").OK(t)
	if !strings.Contains(printed.Err, "lookups will fail while all replicas") {
		t.Errorf("with one region, dns config warns of %q", printed.Err)
	}
	s := &site{World: w, outside: w.Outside("west")}
	for want, config := range map[string]string{
		"":                         printed.Out,
		"dns-unreachable":          "",
		"a TTL of":                 printed.Out + "min-cache-ttl=30",
		"to prevent DNS rebinding": strings.Replace(printed.Out, "rebind-domain-ok", "#", 1),
		"it refuses them":          printed.Out + "no-resolv",
	} {
		m := w.NewMachine("west")
		s.startDnsmasqWith(m, config)
		w.Await(fmt.Sprintf("check to report %q", want), func() error {
			result := m.Exec(w.Binary(), "check", "--socket", r.Sock, "--probe", "--probe-resolver", "system")
			hasFinding := strings.Contains(result.Out, "resolver 127.0.0.1:53")
			if !strings.Contains(result.Err, "tested the resolver") || hasFinding != (want != "") || !strings.Contains(result.Out, want) {
				return errors.New(result.Out + result.Err)
			}
			return nil
		})
	}
}
