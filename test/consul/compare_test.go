//go:build e2e

package consul_test

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/federator/federator/test/consul"
	"github.com/federator/federator/test/internal/world"
	"github.com/federator/federator/test/performance/result"
)

const (
	pagePath = "../../docs/reference/measurements.md"
	rounds   = 5
	// stall is the delay of the simulated WAN from which a round is repeated. Package verdicts has the same limit.
	stall    = time.Second
	attempts = 3
)

var alone = flag.Bool("alone", false, "measure only federator, and write no table")

func TestMain(m *testing.M) { os.Exit(world.Main(m)) }

func TestComparisonWithConsul(t *testing.T) {
	result.Require(t)
	origin, err := result.Origin()
	if err != nil {
		t.Fatal(err)
	}
	sites := []*site{newSite(t, "federator", newFederation)}
	if !*alone {
		sites = append(sites,
			newSite(t, "Consul 1.7.3 (from 2020, no cluster peering)", newDatacenters(false)),
			newSite(t, "the same Consul, tuned", newDatacenters(true)))
	}
	time.Sleep(result.Size(time.Minute, 0)) // the servers finish the work of their start
	for _, sc := range scenarios() {
		for range result.Size(rounds, 1) {
			playRound(sc, sites)
			if t.Failed() {
				return
			}
		}
	}
	if *alone {
		return
	}
	table := consul.Table(sites[0].results, sites[1].results, sites[2].results).Markdown()
	t.Log("\n" + table)
	isWhole := flag.Lookup("test.run").Value.String()+flag.Lookup("test.skip").Value.String() == ""
	if isWhole && os.Getenv(result.ModeVariable) == "1" {
		publish(t, fmt.Sprintf("%s\nAll rows: %s, %d rounds.\n", table, origin, rounds))
	}
}

func playRound(sc scenario, sites []*site) {
	var playing sync.WaitGroup
	for _, s := range sites {
		playing.Go(func() { s.Step(sc.name+"/"+s.results.Heading, func() { s.play(sc) }) })
		if !sc.together {
			playing.Wait()
		}
	}
	playing.Wait()
}

// play adds the figures of one round to the site's results.
func (s *site) play(sc scenario) {
	for range attempts {
		s.Net.Late() // forgets earlier delays
		figures, err := sc.measure(s)
		late := s.Net.Late()
		if late >= stall {
			err = errors.Join(err, fmt.Errorf("the simulated WAN stalled for %v", late))
		}
		if err != nil {
			s.Logf("the round is repeated: %v", err)
			continue
		}
		for _, f := range figures {
			s.Logf("%s: %s", f.Row, f.Unit.Format(f.Value))
			f.Row = sc.name + ": " + f.Row
			s.results.Figures = append(s.results.Figures, f)
		}
		s.Logf("the simulated WAN was at most %v late", late.Round(time.Millisecond))
		return
	}
	s.Fatalf("none of %d attempts could be judged; run nothing else on the machine", attempts)
}

func publish(t *testing.T, text string) {
	old, err := os.ReadFile(pagePath)
	if err != nil {
		t.Fatal(err)
	}
	page, err := consul.UpdatePage(string(old), text)
	if err == nil {
		err = os.WriteFile(pagePath, []byte(page), 0o644)
	}
	if err != nil {
		t.Fatalf("%s: %v", pagePath, err)
	}
}
