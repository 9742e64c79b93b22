//go:build e2e

package incidents

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/internal/api/loadpb"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/signals/health"
	"github.com/federator/federator/test/internal/load"
	"github.com/federator/federator/test/internal/world"
)

// chain is three services that call each other: the row's own, NAME-middle and NAME-store. The last has three endpoints
// without sidecars. Its name sorts last, so no order by name lists it first.
type chain struct {
	services [3]string
	stores   [3]*server
	// broken is the one store that a row breaks, or nil if it breaks the whole service.
	broken *server
}

// forwardWithin is the deadline with which a service of a chain calls the next one.
const forwardWithin = 4 * time.Second

// newChain starts the row's chain, with the stores on machines of a region. fields are those of their StaticService.
func (s *fixture) newChain(region, fields string) *chain {
	s.Helper()
	c := &chain{services: [3]string{s.service, s.service + "-middle", s.service + "-store"}}
	var endpoints []string
	for i := range c.stores {
		c.stores[i] = &server{machine: s.NewMachine(region)}
		s.listen(c.stores[i])
		endpoints = append(endpoints, fmt.Sprintf("{address: %s}", c.stores[i].machine.IP()))
	}
	spec := fmt.Sprintf("{ports: [{name: http, port: %d}], endpoints: [%s], %s}", port, strings.Join(endpoints, ", "), fields)
	s.Admin(region, "apply", "-f", s.File("store.yaml", object("StaticService", s.name+"-store", spec)))
	for i, service := range c.services[:2] {
		v := s.meshedOn(s.machine(), service, "http")
		next := v.program.Get(world.URL(c.services[i+1], port))
		v.answers(func(w http.ResponseWriter, r *http.Request) {
			ctx, cancel := context.WithTimeout(r.Context(), time.Duration(2-i)*forwardWithin)
			defer cancel()
			answer, err := next(ctx)
			if err != nil {
				w.WriteHeader(http.StatusBadGateway)
			}
			fmt.Fprint(w, answer)
		})()
	}
	s.chain = c
	return c
}

// oneStore builds a row in which one endpoint at the end of a chain misbehaves.
func oneStore(handler http.HandlerFunc) func(*fixture) (load.Call, fault) {
	return func(s *fixture) (load.Call, fault) {
		c := s.newChain("west", "")
		c.broken = c.stores[1]
		return s.get("/"), c.broken.answers(handler)
	}
}

// everyStore builds a row in which all of them have a fault.
func everyStore(fields string, faultOf func(*fixture, *server) fault) func(*fixture) (load.Call, fault) {
	return func(s *fixture) (load.Call, fault) {
		c := s.newChain("west", fields)
		return s.get("/"), func() func() {
			var repairs []func()
			for _, v := range c.stores {
				repairs = append(repairs, faultOf(s, v)())
			}
			return func() {
				for _, repair := range repairs {
					repair()
				}
			}
		}
	}
}

// mentions matches the problems of all three services.
func (c *chain) mentions() *regexp.Regexp {
	return regexp.MustCompile(regexp.QuoteMeta(c.services[0]) + `(-middle|-store)?($|[^-a-z0-9])`)
}

// awaitCulprit expects check to blame the end of the chain in time, and the other commands to name a broken endpoint.
func (s *fixture) awaitCulprit(failed time.Time) {
	s.Helper()
	c := s.chain
	var verdict error
	s.Await("a check that names the culprit", func() error {
		verdict = errors.New("no check has run")
		for _, r := range s.checks.since(failed, c.mentions()) {
			if r.began.Sub(failed) > namedWithin {
				return nil
			}
			if verdict = c.blames(r.problems); verdict == nil {
				s.Logf("%.0f s after the first failure, the cause is\n%s", r.began.Sub(failed).Seconds(), describe(r.problems[0]))
				return nil
			}
		}
		return verdict
	})
	if verdict != nil {
		s.Errorf("after %v: %v", namedWithin, verdict)
	} else if c.broken != nil {
		s.awaitEndpointInViews(c.services[2], c.broken)
	}
}

// blames returns an error unless the first problem names the culprit, and those of both callers follow as its effects.
func (c *chain) blames(problems []*pb.Problem) error {
	if len(problems) == 0 {
		return errors.New("check reports nothing")
	}
	cause := problems[0]
	if !slices.Equal(cause.GetServices(), c.services[2:]) {
		return fmt.Errorf("expected %s first, found %s", c.services[2], describe(cause))
	}
	for _, v := range c.stores {
		if isNamed := naming(v.machine).MatchString(cause.GetFound()); c.broken != nil && isNamed != (v == c.broken) {
			return fmt.Errorf("expected only the address %s, found %s", c.broken.machine.IP(), describe(cause))
		}
	}
	for _, service := range c.services[:2] {
		isEffect := func(p *pb.Problem) bool {
			return slices.Contains(p.GetServices(), service) && p.GetCausedBy() == health.Label(cause)
		}
		if !slices.ContainsFunc(problems, isEffect) {
			return fmt.Errorf("expected a problem of %s as an effect of %s, found %v", service, health.Label(cause), problems)
		}
	}
	return nil
}

// naming matches a text that has the address of a machine, and not only a longer one.
func naming(m *world.Machine) *regexp.Regexp {
	return regexp.MustCompile(regexp.QuoteMeta(m.Address()) + `\b`)
}

// awaitEndpointInViews expects top and the page to single out one of three endpoints, and tap to have only its requests.
func (s *fixture) awaitEndpointInViews(service string, broken *server) {
	s.Helper()
	address := fmt.Sprint(broken.machine.IP(), ":", port)
	singlesOut := func(view string, r *loadpb.EndpointsResponse, err error) error {
		rows := r.GetEndpoints()
		if err == nil && (len(rows) != 3 || rows[0].GetAddress() != address || rows[0].GetErrors()+rows[0].GetUnanswered() < 3 ||
			rows[1].GetErrors()+rows[2].GetErrors() > 0) {
			return fmt.Errorf("%s: expected three endpoints of which only %s fails, found %v", view, address, r)
		}
		return err
	}
	s.Await("the views to name "+address, func() error {
		var top, page loadpb.EndpointsResponse
		topErr := s.replica.Ask(&top, "top", service, "--by", "endpoint")
		pageErr := s.page.read("endpointLoad", fmt.Sprintf(`{"service": %q}`, service), &page)
		return errors.Join(singlesOut("top", &top, topErr), singlesOut("the page", &page, pageErr))
	})
	log, err := os.ReadFile(s.tap.process.Log)
	s.Must(err)
	named := 0
	for _, request := range tapped(log, service) {
		if request.GetEndpoint() == address {
			named++
		} else if request.GetEndpoint() != "" {
			s.Errorf("tap shows a failure at another endpoint than %s: %v", address, request)
		}
	}
	if named == 0 {
		s.Errorf("tap shows no failure at %s", address)
	}
}
