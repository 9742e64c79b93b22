//go:build e2e

package machines

import (
	"errors"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/federator/federator/test/internal/world"
	"github.com/federator/federator/test/support/suite"
)

// TestVerdictsOfRealPrograms is the counterpart of TestVerdicts in ./replica. It runs a drill, and then really loses the scope.
func TestVerdictsOfRealPrograms(t *testing.T) {
	suite.Full.Require(t)
	w := newSiteWithResolver(t)
	resolving := program{"Go with new connections", resolves, direct(world.Self(callerRole, "URL", "close")...)}
	keeping := program{"Go", keeps, direct(world.Self(callerRole, "URL")...)}
	variable := program{"nginx with a variable", resolves, nginx("set $target TARGET; proxy_pass http://$target;")}
	literal := program{"nginx with a literal name", neverResolves, nginx("proxy_pass http://TARGET;")}
	following := program{"HAProxy with resolvers", keeps, haproxy("resolvers federator resolve-prefer ipv4")}
	fixed := program{"HAProxy without resolvers", neverResolves, haproxy("")}
	// Each rule concerns only the last client, so the replicas' health checks and test requests still reach the standby.
	const drops, rejects = "-A INPUT -s CLIENT -j DROP", "-A INPUT -s CLIENT -p tcp -j REJECT --reject-with tcp-reset"
	for name, c := range map[string]struct {
		clients             []program
		atStandby, atClient string
		// A rare client pauses from before the drill until the loss.
		closes, isRare bool
		passes, outage bool
	}{
		"resolving":          {clients: []program{resolving}, passes: true},
		"closed":             {clients: []program{keeping}, closes: true, passes: true},
		"proxies":            {clients: []program{variable, following}, closes: true, passes: true},
		"kept":               {clients: []program{keeping}},
		"literal-name":       {clients: []program{resolving, literal}, outage: true},
		"no-resolvers":       {clients: []program{fixed}, closes: true, outage: true},
		"dropped":            {clients: []program{resolving}, atStandby: drops, outage: true},
		"one-rejected":       {clients: []program{resolving, variable}, atStandby: rejects, outage: true},
		"closed-and-dropped": {clients: []program{keeping}, closes: true, atStandby: drops, outage: true},
		"rare-and-rejected":  {clients: []program{resolving, resolving}, isRare: true, atStandby: rejects, outage: true},
		"own-firewall":       {clients: []program{variable}, atClient: "-A OUTPUT -d STANDBY -j DROP", outage: true},
		"wrong-port": {
			clients: []program{resolving}, atStandby: "-t nat -A PREROUTING -s CLIENT -p tcp -j REDIRECT --to-ports 8081", outage: true,
		},
	} {
		w.run(name, func(w site) {
			s := w.newShop(name, c.clients)
			last := s.clients[len(s.clients)-1]
			addresses := strings.NewReplacer("CLIENT", last.Machine.Address(), "STANDBY", s.east.Machine.Address())
			for m, rule := range map[*world.Machine]string{s.east.Machine: c.atStandby, last.Machine: c.atClient} {
				if rule != "" {
					s.Must(m.Exec(strings.Fields("iptables -w " + addresses.Replace(rule))...).Failure())
				}
			}
			s.awaitCallersSeen()
			if c.isRare {
				last.Signal(syscall.SIGSTOP)
			}
			var flags []string
			if c.closes {
				flags = []string{"--close-connections"}
			}
			out, code, _ := s.drill(flags...)
			if c.passes && code != 0 || !c.passes && (code != 3 || !strings.Contains(out, last.Machine.Address())) {
				s.Errorf("expected the drill to pass: %t, or else to name the last client; found the exit code %d:\n%s", c.passes, code, out)
			}
			last.Signal(syscall.SIGCONT)
			if failed := s.failuresAfterLoss(); (failed > 0) != c.outage {
				s.Errorf("expected an outage: %t, found %d failed calls", c.outage, failed)
			}
		})
	}
}

// awaitCallersSeen waits until the machine in west has reported all clients.
func (s *shop) awaitCallersSeen() {
	for _, c := range s.clients {
		s.Await("the machine to report "+c.name, func() error {
			if out := s.Admin("west", "top", s.service, "--connections"); !strings.Contains(out, c.Machine.Address()) {
				return errors.New(out)
			}
			return nil
		})
	}
}

// failuresAfterLoss switches the server of west off, and counts the calls that still fail when the clients have had time to follow.
func (s *shop) failuresAfterLoss() (failed int) {
	const recovery, enough = 8 * time.Second, 3
	s.west.Machine.PowerOff()
	s.answersIn("west", s.service, s.east)
	recovered := time.Now().Add(recovery)
	for _, c := range s.clients {
		s.Await("further calls of "+c.name, func() error {
			if len(logged(c.Process, "east", recovered))+len(logged(c.Process, "failed", recovered)) < enough {
				return errors.New("too few have ended")
			}
			return nil
		})
		failed += len(logged(c.Process, "failed", recovered))
	}
	return failed
}
