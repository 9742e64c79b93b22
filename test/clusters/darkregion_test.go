//go:build e2e && linux

package clusters

import (
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/test/controlplane"
	"github.com/federator/federator/test/support/must"
)

var blackouts = flag.Int("blackouts", 1, "how often TestDarkRegion measures")

const (
	// darkRegionLimit leaves room for a busy machine. The figures that the test logs are its result.
	darkRegionLimit = 8 * time.Second
	// darkFor covers that, and the timeout of a call that begins then.
	darkFor = darkRegionLimit + 5*time.Second
)

// darkShop has its callers in home. They are served by near, which goes dark or is evacuated, and otherwise by far.
type darkShop struct {
	*shop
	home, near, far *cluster
	// clusterset and own are the URLs with the service's two kinds of names.
	clusterset, own string
	hasGateways     bool
}

// Each case measures without the nodes' daemon, and then with it. nodedrills_test.go has the later steps.
func TestDarkRegion(t *testing.T) {
	for name, options := range map[string]controlplane.Options{
		"one network": {Profiles: map[string]controlplane.Profile{"home": {IPTables: true, MasqueradeAll: true}}},
		"gateways":    {SeparateNetworks: true, LoadBalancers: true},
	} {
		t.Run(name, func(t *testing.T) {
			s := openDarkShop(t, options)
			s.measureLosses()
			s.proveDrills()
		})
	}
}

func openDarkShop(t *testing.T, options controlplane.Options) *darkShop {
	options.Clusters = []string{"home", "near", "far"}
	f := ownWorld(t, options)
	s := &darkShop{shop: newShop(t, f, "dark"), home: f.clusters[0], near: f.clusters[1], far: f.clusters[2], hasGateways: options.SeparateNetworks}
	s.clusterset = "http://" + s.name("checkout") + "./"
	s.own = "http://checkout.dark.svc.cluster.local./"
	f.loadProgram(t)
	flags := func(c *cluster) string {
		if !s.hasGateways {
			return " --replicas 1 --context " + c.name
		}
		must.OK(t, c.real.Tag(t.Context(), envoyImage, officialEnvoy))
		return " --replicas 1 --context " + c.name + " --network " + c.name
	}
	s.succeeds("runs as region", "install --trust-domain "+trustDomain+" --recovery-key-file "+f.dir+"/recovery.key"+flags(s.home))
	s.succeeds("is linked", "join --install --to home"+flags(s.near))
	s.succeeds("is linked", "join --install --to home"+flags(s.far))
	must.OK(t, f.each(t.Context(), f.equip))
	s.run(s.home, "checkout", 0)
	s.run(s.near, "checkout", 1)
	s.run(s.far, "checkout", 1)
	s.succeeds("", "export checkout --keep-name=full -n dark --context home --context near --context far")
	s.prefer(s.home, "checkout", s.near, s.far)
	return s
}

func (s *darkShop) goCaller(name, how, url string) podCaller {
	return s.deployCaller(s.home, name, []string{"/program", "call", how, url})
}

func (s *darkShop) measureLosses() {
	fresh := []podCaller{s.goCaller("go-5s", "5s", s.clusterset), s.goCaller("go-5s-own-name", "5s", s.own), s.goCaller("go-2s", "2s", s.clusterset)}
	kept := append(s.deployRuntimes(s.home, s.own, s.clusterset), s.goCaller("go-kept", "return", s.clusterset))
	s.loseRepeatedly("without the daemon", fresh, kept)
	for _, c := range s.clusters {
		s.succeeds("", "install --node-daemon --context "+c.name)
	}
	s.awaitDaemons(s.clusters...)
	for name, recoveries := range s.loseRepeatedly("with the daemon", fresh, kept) {
		if slices.Max(recoveries) > darkRegionLimit.Seconds() {
			s.Errorf("%s has hung for more than %s", name, darkRegionLimit)
		}
	}
	for _, p := range slices.Concat(fresh, kept) {
		p.remove()
	}
}

// loseRepeatedly logs the figures of all callers. It returns the seconds after which far has answered each that keeps its connection.
func (s *darkShop) loseRepeatedly(title string, fresh, kept []podCaller) (recoveries map[string][]float64) {
	recoveries = map[string][]float64{}
	failures := map[string][]float64{}
	moves := map[string][]float64{}
	for range *blackouts {
		dark := s.lose(slices.Concat(fresh, kept))
		for _, p := range fresh {
			failed, last := p.failuresAfter(dark)
			failures[p.workload] = append(failures[p.workload], float64(failed))
			moves[p.workload] = append(moves[p.workload], p.firstAnswerOf(s.far, dark).Seconds())
			if last > darkRegionLimit {
				s.Errorf("%s: a call of %s has failed that began after %s", title, p.workload, last)
			}
		}
		for _, p := range kept {
			recoveries[p.workload] = append(recoveries[p.workload], p.firstAnswerOf(s.far, dark).Seconds())
		}
		must.OK(s.T, s.world.Heal())
	}
	for _, p := range fresh {
		s.Logf("%s: %s lost %s calls, and was first answered after %s s", title, p.workload, spread(failures[p.workload]), spread(moves[p.workload]))
	}
	for _, p := range kept {
		s.Logf("%s: %s was answered after %s s, where %g means never", title, p.workload, spread(recoveries[p.workload]), darkFor.Seconds())
	}
	return recoveries
}

// lose drops all packets between near and the others, and returns when that began.
func (s *darkShop) lose(callers []podCaller) time.Time {
	for _, p := range callers {
		p.awaitAnswersOf(s.near)
	}
	must.OK(s.T, s.world.Cut(s.near.real, s.home.real))
	dark := time.Now()
	must.OK(s.T, s.world.Cut(s.near.real, s.far.real))
	wait.For(s.Context(), darkFor)
	return dark
}

// failuresAfter returns how many calls have failed since a time, and how much later the last of them began.
func (p podCaller) failuresAfter(since time.Time) (count int, last time.Duration) {
	for _, call := range must.Get(p.endedAfter(p.Context(), since)) {
		if call.answer == "failed" {
			count++
			last = max(last, call.began.Sub(since))
		}
	}
	return count, last
}

// firstAnswerOf returns how long after a time a cluster has answered, and at most darkFor.
func (p podCaller) firstAnswerOf(c *cluster, since time.Time) time.Duration {
	for _, call := range must.Get(p.endedAfter(p.Context(), since)) {
		if strings.Contains(call.answer, "-"+c.name+"-") {
			return min(call.ended.Sub(since), darkFor)
		}
	}
	return darkFor
}

// spread returns the median and the range.
func spread(values []float64) string {
	sorted := slices.Sorted(slices.Values(values))
	return fmt.Sprintf("%.3g (%.3g to %.3g)", sorted[len(sorted)/2], sorted[0], sorted[len(sorted)-1])
}

// awaitDaemons waits until those of some clusters run, and check finds nothing wrong with them.
func (s *shop) awaitDaemons(clusters ...*cluster) {
	for _, c := range clusters {
		must.Get(s.world.Kubectl(s.Context(), c.name, "rollout", "status", "-n", "kube-system", "daemonset/federator-node", "--timeout", "2m"))
		if out, _ := s.commandLine("check --context " + c.name); strings.Contains(out, "node-daemon") || strings.Contains(out, "node-unwatched") {
			s.Error("expected no problem of a node")
		}
	}
}
