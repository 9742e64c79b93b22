package install

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/discovery"
	"k8s.io/client-go/kubernetes"
	clienttesting "k8s.io/client-go/testing"
)

// uninstall refuses a cluster that is linked to others, or might be. --force overrides only the doubt. member("west", "east") is
// a region west that knows east, and cluster("west") is an installation whose replicas do not respond.
func TestUninstallRefusesAClusterThatMayBeLinked(t *testing.T) {
	with := func(f *Facts, change func(*Facts)) *Facts {
		change(f)
		return f
	}
	for name, test := range map[string]struct {
		facts   *Facts
		outside []string // the region's replicas in other clusters
		force   bool
		want    string // the severity and code of the problem, or "" for none
	}{
		"the only region":            {facts: member("west")},
		"the others were removed":    {facts: with(member("west", "east"), func(f *Facts) { f.Agent.Regions[1].Removed = true })},
		"it never joined":            {facts: waitingCluster("west")},
		"linked, even with --force":  {facts: member("west", "east"), force: true, want: "error linked"},
		"replicas in other clusters": {facts: member("west"), outside: []string{"vm-1"}, force: true, want: "error others"},
		"no replica answers":         {facts: cluster("west"), want: "error linked"},
		"no answer, with --force":    {facts: cluster("west"), force: true},
		"another app's namespace":    {facts: with(cluster("west"), func(f *Facts) { f.Installed = false }), want: "error not-installed"},
		"in another namespace": {
			facts: with(cluster("west"), func(f *Facts) { f.Elsewhere = "fed" }),
			force: true,
			want:  "error other-namespace",
		},
	} {
		u := Uninstall{Force: test.force}
		if got := strings.Join(codes(u.blockers(test.facts, test.outside)), ", "); got != test.want {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
}

// withDiscovery replaces the discovery client of a fake, which cannot make raw requests.
type withDiscovery struct {
	kubernetes.Interface
	client *discovery.DiscoveryClient
}

func (w withDiscovery) Discovery() discovery.DiscoveryInterfaces { return w.client }

func TestUninstallStopsTheReplicasAndThenDeletesTheNamespace(t *testing.T) {
	c, core := fakeCluster(t)
	u := Uninstall{Cluster: c, Progress: func(string) {}}
	if err := u.Run(t.Context()); err != nil {
		t.Fatal(err)
	}
	var writes []string
	for _, action := range core.Actions() {
		if verb := action.GetVerb(); verb == "patch" || verb == "delete" {
			writes = append(writes, verb+" "+action.GetResource().Resource)
		}
	}
	want := []string{"patch statefulsets", "delete namespaces", "delete clusterrolebindings", "delete clusterroles"}
	if !slices.Equal(slices.Compact(writes), want) {
		t.Errorf("got %q, want %q", writes, want)
	}
	if _, err := core.CoreV1().Namespaces().Get(t.Context(), c.Namespace, metav1.GetOptions{}); !apierrors.IsNotFound(err) {
		t.Errorf("the namespace still exists: %v", err)
	}
}

// The region of a cluster is in a ConfigMap. If that cannot be read, the cause must be shown, and Run must wait for the API server.
func TestUnlinkShowsTheErrorOfTheAPIServer(t *testing.T) {
	const cause = "etcdserver: request timed out"
	leaving, core := fakeCluster(t)
	core.PrependReactor("get", "configmaps", func(clienttesting.Action) (bool, runtime.Object, error) {
		return true, nil, errors.New(cause)
	})
	staying, _ := fakeCluster(t)
	u := Unlink{Cluster: leaving, From: staying, Uninstall: true, Now: time.Now}
	problems, _, err := u.Plan(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range problems {
		if p.GetFound() == cause && p.GetSeverity() == "error" {
			return
		}
	}
	t.Errorf("no problem names the cause: %v", problems)
}

// A region whose only peer is lost counts as isolated. That must not prevent the removal of the peer.
func TestUnlinkOfLostRegions(t *testing.T) {
	for name, test := range map[string]struct {
		lost       []string
		authority  int // the index of the region; 0 is the one that stays
		force      bool
		want       []string
		wantAdvice string
	}{
		"the only other region": {lost: []string{"b"}, want: []string{"warning isolated"}},
		"one of two":            {lost: []string{"b", "c"}, want: []string{"error isolated"}, wantAdvice: "--force"},
		"one of two, by force":  {lost: []string{"b", "c"}, force: true, want: []string{"warning isolated"}},
		"the authority region": {
			lost: []string{"b"}, authority: 1,
			want: []string{"error isolated", "error authority"}, wantAdvice: "federator ca takeover",
		},
	} {
		from := member("a", test.lost...)
		from.Agent.Isolated = true
		from.Agent.Regions[test.authority].Authority = true
		for _, r := range from.Agent.Regions[1:] {
			r.Reach = "out"
		}
		state := unlinkState{region: "b", from: from, force: test.force}
		problems := state.problems()
		if got := codes(problems); !slices.Equal(got, test.want) {
			t.Errorf("%s: got %v, want %v", name, got, test.want)
		}
		for _, p := range problems {
			if !strings.Contains(p.GetAction(), test.wantAdvice) {
				t.Errorf("%s: the advice for %s lacks %q: %s", name, p.GetCode(), test.wantAdvice, p.GetAction())
			}
		}
	}
}
