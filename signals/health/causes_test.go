package health

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/signals"
)

// outage builds the input of FindCauses on the replica west-0. The account of each service has its name.
type outage struct {
	Circumstances
	problems []*pb.Problem
	callees  map[catalog.ServiceName][]Destination
}

func inShop(name string) catalog.ServiceName {
	return catalog.ServiceName{Namespace: "shop", Name: name}
}

func (o *outage) add(severity, code, subject string) *pb.Problem {
	p := &pb.Problem{Severity: severity, Code: code, Subject: subject}
	o.problems = append(o.problems, p)
	return p
}

func (o *outage) ofService(severity, code, name string) {
	o.add(severity, code, name).Services = []string{inShop(name).String()}
}

// fails adds failed calls of a caller to a service.
func (o *outage) fails(caller, name string, cause signals.Cause, count uint64) {
	to := Destination{Name: inShop(name)}
	o.callees[inShop(caller)] = append(o.callees[inShop(caller)], to)
	o.Traffic[to] = Traffic{Recent: &Recent{Outcomes: []Outcome{{Cause: cause, Caller: "shop/" + caller, Region: "west", Count: count}}}}
	o.ofService("error", "requests-failing", name)
}

// locate gives a service one endpoint in each region.
func (o *outage) locate(name string, health map[string]catalog.Health) {
	s := &catalog.Service{Name: inShop(name)}
	for region, h := range health {
		s.Backends = append(s.Backends, catalog.Backend{Region: region, Health: []catalog.Health{h}})
	}
	o.Services = append(o.Services, s)
}

func (o *outage) pause(severity, replica, region string) {
	p := o.add(severity, "replica-paused", "replica "+replica)
	p.Regions = []string{region}
	p.Since = timestamppb.New(time.Unix(1000, 0))
}

// findCauses returns the labels of the effects of each cause, in the order of the result.
func (o *outage) findCauses(t *testing.T) (groups [][]string) {
	o.Calls = func() Calls {
		return Calls{Callees: o.callees, ServicesOf: func(caller string) []catalog.ServiceName {
			name, _ := catalog.ParseServiceName(caller)
			return []catalog.ServiceName{name}
		}}
	}
	listed := Abridge(FindCauses(o.problems, o.Circumstances))
	for _, p := range listed {
		if p.GetCausedBy() == "" {
			groups = append(groups, nil)
		} else if len(groups) == 0 || groups[len(groups)-1][0] != p.GetCausedBy() {
			t.Fatalf("%v does not follow its cause in %v", p, listed)
		}
		groups[len(groups)-1] = append(groups[len(groups)-1], Label(p))
	}
	return groups
}

func numbered(format string, count int) (names []string) {
	for i := range count {
		names = append(names, fmt.Sprintf(format, i))
	}
	return names
}

func TestAbridgeKeepsTheEffectsOfSummarizedCauses(t *testing.T) {
	o := &outage{callees: map[catalog.ServiceName][]Destination{}}
	o.Traffic = map[Destination]Traffic{}
	for _, name := range numbered("s%02d", 100) {
		o.ofService("warning", "endpoint-failing", name)
		o.ofService("warning", "latency-high", name)
	}
	groups := o.findCauses(t)
	last := groups[len(groups)-1]
	if len(groups) != MaxPerCode+1 || last[0] != "80 more (endpoint-failing)" || last[len(last)-1] != "60 more (latency-high)" {
		t.Errorf("found %q", groups)
	}
}

func TestFindCauses(t *testing.T) {
	const up, down = catalog.Healthy, catalog.Unhealthy
	for name, c := range map[string]struct {
		build func(*outage)
		want  [][]string
	}{
		"a chain": {func(o *outage) {
			o.fails("user", "a", signals.ServerError, 30)
			o.fails("a", "b", signals.ServerError, 30)
			o.fails("b", "c", signals.ConnectionRefused, 30)
		}, [][]string{{"c (requests-failing)", "a (requests-failing)", "b (requests-failing)"}}},
		"a chain that ends at one endpoint": {func(o *outage) {
			o.fails("user", "a", signals.ServerError, 30)
			o.fails("a", "b", signals.ServerError, 30)
			o.ofService("warning", "endpoint-failing", "b")
		}, [][]string{{"b (endpoint-failing)", "a (requests-failing)", "b (requests-failing)"}}},
		"a dead replica cannot be checked": {func(o *outage) {
			o.add("warning", "replica-dead", "replica west-1")
			o.add("warning", "replica-unchecked", "replica west-1")
			o.add("warning", "replica-unchecked", "replica west-2")
		}, [][]string{{"replica west-1 (replica-dead)", "replica west-1 (replica-unchecked)"}, {"replica west-2 (replica-unchecked)"}}},
		"the caller's Envoy is overloaded": {func(o *outage) {
			o.add("warning", "envoy-overloaded", "edge").Objects = []string{"workload/shop/edge"}
			o.fails("edge", "a", signals.NoAnswer, 30)
			o.fails("edge", "b", signals.ServerError, 30)
			o.fails("other", "c", signals.NoAnswer, 30)
		}, [][]string{{"edge (envoy-overloaded)", "a (requests-failing)"}, {"b (requests-failing)"}, {"c (requests-failing)"}}},
		"the server's Envoy is overloaded": {func(o *outage) {
			o.ofService("warning", "envoy-overloaded", "b")
			o.fails("user", "a", signals.ServerError, 30)
			o.fails("a", "b", signals.ConnectTimeout, 30)
		}, [][]string{{"b (envoy-overloaded)", "a (requests-failing)", "b (requests-failing)"}}},
		"a callee has vanished": {func(o *outage) {
			o.fails("user", "a", signals.ServerError, 30)
			o.callees[inShop("a")] = []Destination{{Name: inShop("b")}}
			o.ofService("error", "service-lost", "b")
		}, [][]string{{"b (service-lost)", "a (requests-failing)"}}},
		"the caller refuses connections, which no callee causes": {func(o *outage) {
			o.fails("user", "a", signals.ConnectionRefused, 30)
			o.fails("a", "b", signals.ServerError, 30)
		}, [][]string{{"a (requests-failing)"}, {"b (requests-failing)"}}},
		"the callee fails too rarely": {func(o *outage) {
			o.fails("user", "a", signals.ServerError, 300)
			o.fails("a", "b", signals.ServerError, 5)
		}, [][]string{{"a (requests-failing)"}, {"b (requests-failing)"}}},
		"the callee fails only for another caller": {func(o *outage) {
			o.fails("user", "a", signals.ServerError, 30)
			o.fails("other", "b", signals.ServerError, 30)
			o.callees[inShop("a")] = []Destination{{Name: inShop("b")}}
		}, [][]string{{"a (requests-failing)"}, {"b (requests-failing)"}}},
		"two call each other": {func(o *outage) {
			o.fails("b", "a", signals.ServerError, 30)
			o.fails("a", "b", signals.ServerError, 30)
		}, [][]string{{"b (requests-failing)", "a (requests-failing)"}}},
		"a summary of another replica": {func(o *outage) {
			o.add("error", "requests-failing", "3"+moreSuffix).Replicas = []string{"west-1"}
		}, [][]string{{"3 more (requests-failing)"}}},
		"the effects of one outage do not crowd out another, and their cause is listed": {func(o *outage) {
			for _, name := range numbered("a%02d", 30) {
				o.fails("user", name, signals.ServerError, 30)
				o.callees[inShop(name)] = []Destination{{Name: inShop("y")}}
			}
			o.fails("a00", "y", signals.ServerError, 30)
			o.Traffic[Destination{Name: inShop("y")}].Recent.Outcomes[0].Caller = ""
			o.fails("user", "z", signals.ServerError, 30)
		}, [][]string{
			slices.Concat([]string{"y (requests-failing)"}, numbered("a%02d (requests-failing)", MaxPerCode), []string{"10 more (requests-failing)"}),
			{"z (requests-failing)"},
		}},
		"a replica cannot renew its certificate without a quorum": {func(o *outage) {
			o.add("error", "certificate-expiring", "west-0").Regions = []string{"west"}
			o.add("error", "quorum-lost", "west").Regions = []string{"west"}
		}, [][]string{{"west (quorum-lost)", "west-0 (certificate-expiring)"}}},
		"the pods of a cluster do not start": {func(o *outage) {
			o.add("error", "agent-silent", "context a")
			o.add("error", "replicas", "context a")
			o.add("error", "pod", "context a")
		}, [][]string{{"context a (pod)", "context a (agent-silent)", "context a (replicas)"}}},
		"a lost region": {func(o *outage) {
			o.Conditions.Reach["east"] = catalog.Out
			o.add("error", "region-out", "east").Regions = []string{"east"}
			o.add("warning", "unowned-health", "east-1").Clusters = []string{"east-1"}
			o.locate("b", map[string]catalog.Health{"east": down})
			o.ofService("error", "no-healthy-endpoint", "b")
			o.fails("a", "b", signals.ConnectTimeout, 30)
			o.fails("user", "a", signals.ServerError, 30)
			o.locate("own-fault", map[string]catalog.Health{"east": down, "west": up})
			o.fails("user", "own-fault", signals.ServerError, 30)
		}, [][]string{
			{"east (region-out)", "b (no-healthy-endpoint)", "a (requests-failing)", "b (requests-failing)", "east-1 (unowned-health)"},
			{"own-fault (requests-failing)"},
		}},
		"a paused replica": {func(o *outage) {
			o.pause("warning", "west-0", "west")
			o.fails("user", "a", signals.ServerError, 30)
			o.add("error", "isolated", "west").Replicas = []string{"west-0"}
			o.add("warning", "replica-dead", "replica west-0").Replicas = []string{"west-1"}
			o.add("warning", "replica-dead", "replica west-2") // west-1 sees that too
			o.add("error", "path-down", "long ago").Since = timestamppb.New(time.Unix(100, 0))
			o.problems[5].Replicas = []string{"west-0"}
		}, [][]string{
			{"replica west-0 (replica-paused)", "west (isolated)", "replica west-0 (replica-dead)"},
			{"long ago (path-down)"}, {"a (requests-failing)"}, {"replica west-2 (replica-dead)"},
		}},
		"a paused replica of another region": {func(o *outage) {
			o.pause("warning", "east/east-0", "east")
			o.add("warning", "region-silent", "region east").Regions = []string{"east"}
			o.add("error", "no-leader", "region west").Regions = []string{"west"}
		}, [][]string{{"replica east/east-0 (replica-paused)", "region east (region-silent)"}, {"region west (no-leader)"}}},
		"a late signature": {func(o *outage) {
			o.pause("warning", "west-0", "west")
			o.add("warning", "object-unsigned", "region east").Replicas = []string{"west-0"}
			o.add("warning", "object-unsigned", "region north") // west-1 has no pauses, and lacks it too
		}, [][]string{{"replica west-0 (replica-paused)", "region east (object-unsigned)"}, {"region north (object-unsigned)"}}},
		"a pause that explains nothing": {func(o *outage) { o.pause("info", "west-0", "west") }, nil},
	} {
		t.Run(name, func(t *testing.T) {
			o := &outage{callees: map[catalog.ServiceName][]Destination{}}
			o.Traffic = map[Destination]Traffic{}
			o.Clusters = map[string]string{"east-1": "east"}
			o.Replicas = []string{"west-0", "west-1"}
			o.Conditions = &catalog.Conditions{Region: "west", Reach: map[string]catalog.Reach{}}
			c.build(o)
			if diff := cmp.Diff(c.want, o.findCauses(t)); diff != "" {
				t.Error(diff)
			}
		})
	}
}
