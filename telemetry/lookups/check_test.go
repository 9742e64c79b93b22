package lookups

import (
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/dns/counter"
	"github.com/federator/federator/federation/feature"
)

const zone = "clusterset.local"

var (
	noon     = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	west     = catalog.Locality{Region: "west"}
	checkout = catalog.ServiceName{Namespace: "shop", Name: "checkout"}
	search   = catalog.ServiceName{Namespace: "shop", Name: "search"}
)

func failing(name string) counter.Row {
	return counter.Row{
		Key:          counter.Key{Name: name, Client: west},
		Counts:       counter.Counts{counter.NotFound: 20},
		Last:         noon,
		FirstFailure: noon.Add(-20 * time.Second),
		LastFailure:  noon,
	}
}

// found judges lookups in a federation whose only service has no endpoints, and from which shop/search was withdrawn.
func found(rows ...counter.Row) (text string) {
	own := newSummary(time.Hour)
	for _, row := range rows {
		own.add(row)
	}
	s := &Snapshot{Zone: zone, Own: func() *Summary { return own }, Withdrawal: func(name catalog.ServiceName) (string, time.Time) {
		return map[catalog.ServiceName]string{search: "was withdrawn"}[name], noon.Add(-25 * time.Second)
	}}
	service := &catalog.Service{Name: checkout, Ports: []catalog.Port{{Name: "http", Protocol: catalog.TCP, Number: 80}}}
	facts := &feature.Facts{Now: noon, Members: []string{"west"}, Services: []*catalog.Service{service}, Conditions: &catalog.Conditions{}}
	for _, p := range s.Examine(facts) {
		text += p.Found
	}
	return text
}

func TestExamineExplainsOnlyNamesThatConcernAService(t *testing.T) {
	const meant = "did you mean checkout.shop.svc.clusterset.local?"
	answered := counter.Row{Key: counter.Key{Service: checkout, Client: west}, Counts: counter.Counts{counter.Answered: 10}}
	for name, c := range map[string]struct {
		want string
		// isFallback is true if it must not be reported while the right name is looked up as often.
		isFallback bool
	}{
		"search.shop.svc." + zone:                     {want: "it was withdrawn"},
		"_http._tcp.search.shop.svc." + zone:          {want: "it was withdrawn"},
		"search.shop.svc.active." + zone:              {want: "it was withdrawn"},
		"chekout.shop.svc." + zone:                    {want: meant},
		"checkout.shop.svc.wets.region." + zone:       {want: "no region wets"},
		"checkout.default.svc." + zone:                {meant, true},
		"checkout.shop." + zone:                       {`lacks the label "svc"`, true},
		"checkout.shop.svc.cluster.local":             {"outside the zone", true},
		"_grpclb._tcp.checkout.shop.svc." + zone:      {"no port of that name", true},
		"checkout.shop.svc." + zone:                   {}, // it has returned
		"_http._tcp.checkout.shop.svc." + zone:        {},
		"10-0-0-1.checkout.shop.svc." + zone:          {},
		"example.com.svc." + zone:                     {},
		"api.chekout.shop.svc." + zone:                {},
		"checkout.shop.svc." + zone + ".corp.example": {},
		"wpad." + zone:                                {},
		"x":                                           {},
	} {
		if got := found(failing(name)); !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%s: expected %q, found %q", name, c.want, got)
		}
		if got := found(failing(name), answered); (got == "") != (c.want == "" || c.isFallback) {
			t.Errorf("%s beside successful lookups: found %q", name, got)
		}
	}
}

func TestExamineReportsOnlyClientsThatKeepAsking(t *testing.T) {
	for name, change := range map[string]func(*counter.Row){
		"too few":   func(r *counter.Row) { r.Counts[counter.NotFound] = minFailures - 1 },
		"one burst": func(r *counter.Row) { r.FirstFailure = noon.Add(-counter.Step) },
		"it has just been withdrawn again": func(r *counter.Row) {
			r.FirstFailure = noon.Add(-50 * time.Second)
			r.LastFailure = noon.Add(-20 * time.Second)
		},
		"it has ended": func(r *counter.Row) {
			r.FirstFailure = noon.Add(-55 * time.Second)
			r.LastFailure = noon.Add(-35 * time.Second)
			r.Name = "chekout.shop.svc." + zone
		},
	} {
		row := failing("search.shop.svc." + zone)
		if change(&row); found(row) != "" {
			t.Errorf("%s: found %q", name, found(row))
		}
	}
}

func TestExamineReportsEmptyAnswers(t *testing.T) {
	row := failing("")
	row.Service = checkout
	row.Counts = counter.Counts{counter.Empty: 7}
	if got, want := found(row), "7 lookups from west got no address in the last minute: it has no endpoints"; got != want {
		t.Errorf("expected %q, found %q", want, got)
	}
}

func TestSummariesOfReplicasAddUpWhateverTheirClocks(t *testing.T) {
	other := newSummary(time.Minute)
	other.add(failing("search.shop.svc." + zone))
	other.add(counter.Row{Key: counter.Key{Service: checkout, Client: catalog.Locality{Region: "east", Zone: "a"}}, Last: noon.Add(-time.Hour)})
	other.Gaps["east"] = "replica east-2 does not answer"
	later := noon.Add(24 * time.Hour)
	sum := newSummary(time.Hour)
	sum.addList(other.list(noon), later)
	sum.addList(other.list(noon), later)

	if row := sum.sorted()[0]; row.Counts.Failed() != 40 || !row.FirstFailure.Equal(later.Add(-20*time.Second)) {
		t.Errorf("found the row %v", row)
	}
	if sum.Covered != time.Minute || !cmp.Equal(sum.Gaps, other.Gaps) {
		t.Errorf("found the coverage %v and the gaps %v", sum.Covered, sum.Gaps)
	}
	for age, want := range map[time.Duration]map[catalog.ServiceName][]string{
		time.Minute:   {search: {"west"}},
		2 * time.Hour: {search: {"west"}, checkout: {"east"}},
	} {
		if diff := cmp.Diff(want, sum.Callers(later.Add(-age))); diff != "" {
			t.Errorf("the callers within %v (-want +got):\n%s", age, diff)
		}
	}
}
