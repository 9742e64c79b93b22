package outlier

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/signals"
	"github.com/federator/federator/signals/health"
)

func row(address string, errors, requests uint64) Row {
	return Row{Endpoint: Endpoint{Address: address}, Requests: requests, Errors: errors, Available: true}
}

func TestOutliers(t *testing.T) {
	changed := func(r Row, change func(*Row)) Row {
		change(&r)
		return r
	}
	callersSaw := func(c signals.Cause) *health.Recent {
		return &health.Recent{Outcomes: []health.Outcome{{Cause: c, Count: 20}}}
	}
	hanging := changed(row("b", 0, 20), func(r *Row) { r.Unanswered = 20 })
	removed := changed(row("b", 20, 20), func(r *Row) { r.Available = false })
	canary := changed(row("b", 20, 20), func(r *Row) { r.Version = catalog.ServiceName{Name: "v2"} })
	tolerant := health.Expectation{Objective: &traffic.Objective{MaxErrorPercent: new(30.0)}}
	for name, c := range map[string]struct {
		Counted
		want []string
	}{
		"one of three":                  {Counted{Rows: []Row{row("a", 0, 20), row("b", 20, 20), row("c", 0, 20)}}, []string{"b"}},
		"two of three":                  {Counted{Rows: []Row{row("a", 15, 20), row("b", 20, 20), row("c", 0, 20)}}, []string{"b", "a"}},
		"a few of many requests":        {Counted{Rows: []Row{row("a", 9, 9000), row("b", 400, 9000)}}, []string{"b"}},
		"one above the background":      {Counted{Rows: []Row{row("a", 6, 100), row("b", 90, 100), row("c", 7, 100)}}, []string{"b"}},
		"all alike":                     {Counted{Rows: []Row{row("a", 20, 20), row("b", 19, 20), row("c", 20, 20)}}, nil},
		"the only one":                  {Counted{Rows: []Row{row("a", 20, 20)}}, nil},
		"the other has had one request": {Counted{Rows: []Row{row("a", 20, 20), row("b", 0, 1)}}, nil},
		"a few errors":                  {Counted{Rows: []Row{row("a", 0, 100), row("b", 4, 100)}}, nil},
		"within the objective":          {Counted{Rows: []Row{row("a", 0, 100), row("b", 25, 100)}, Expected: tolerant}, nil},
		"another version":               {Counted{Rows: []Row{row("a", 0, 20), canary}}, nil},
		"streams":                       {Counted{Rows: []Row{row("a", 0, 20), hanging}}, nil},
		"callers give up":               {Counted{Rows: []Row{row("a", 0, 20), hanging}, Recent: callersSaw(signals.NoAnswer)}, []string{"b"}},
		"taken out in time":             {Counted{Rows: []Row{row("a", 0, 20), removed}}, nil},
		"taken out too late":            {Counted{Rows: []Row{row("a", 0, 20), removed}, Recent: callersSaw(signals.Reset)}, []string{"b"}},
	} {
		outliers, _ := c.outliers()
		var got []string
		for _, r := range outliers {
			got = append(got, r.Address)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: expected %v, found %v", name, c.want, got)
		}
	}
}

func TestOutliersAreRareIfAllEndpointsFailAlike(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	const trials = 2000
	blamed := 0
	for range trials {
		share := []float64{0.002, 0.01, 0.05, 0.3, 0.9}[random.IntN(5)]
		requests := []uint64{5, 30, 300}[random.IntN(3)]
		var c Counted
		for i := range []int{2, 3, 10, 50}[random.IntN(4)] {
			r := row(fmt.Sprint(i), 0, requests)
			for range requests {
				if random.Float64() < share {
					r.Errors++
				}
			}
			c.Rows = append(c.Rows, r)
		}
		if outliers, _ := c.outliers(); len(outliers) > 0 {
			blamed++
		}
	}
	if blamed > trials/500 {
		t.Errorf("an innocent endpoint was blamed in %d of %d trials", blamed, trials)
	}
}
