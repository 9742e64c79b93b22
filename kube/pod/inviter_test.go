package pod

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/kubernetes/fake"
)

var noon = time.Date(2026, 11, 25, 12, 0, 0, 0, time.UTC)

// plan invites waiting pods, and deletes expired tokens. It removes a member that has been unreachable for a minute, but only if
// its pod was scaled away or waits for a token with another disk. The time is noon.
func TestInviterPlan(t *testing.T) {
	alive := func(names ...string) (out []Member) {
		for _, n := range names {
			out = append(out, Member{Name: n, Alive: true})
		}
		return out
	}
	waitingPod := func(n int) waiter { return waiter{pod: fmt.Sprintf("federator-%d", n), uid: "u", ordinal: n} }
	invited := func(n int, expires time.Time) waiter {
		w := waitingPod(n)
		w.invited = true
		w.secretUID = "s"
		w.expires = expires
		return w
	}
	downForTwoMinutes := func(names ...string) map[string]time.Time {
		out := map[string]time.Time{}
		for _, n := range names {
			out[n] = noon.Add(-2 * time.Minute)
		}
		return out
	}
	dead := func(names ...string) (out []Member) {
		for _, n := range names {
			out = append(out, Member{Name: n, Alive: false})
		}
		return out
	}
	onDisk := func(id string, w waiter) waiter {
		w.diskID = id
		return w
	}
	admittedOn := func(id string) []Member { return append(alive("federator-0"), Member{Name: "federator-1", DiskID: id}) }
	for name, test := range map[string]struct {
		input planInput
		want  []step
	}{
		"all are members": {input: planInput{replicas: 3, members: alive("federator-0", "federator-1", "federator-2")}, want: nil},
		"two pods wait for a token": {
			input: planInput{replicas: 3, waiting: []waiter{waitingPod(1), waitingPod(2)}, members: alive("federator-0")},
			want:  []step{{action: invite, pod: "federator-1", uid: "u"}, {action: invite, pod: "federator-2", uid: "u"}},
		},
		"a pod has a token": {
			input: planInput{
				replicas: 3,
				waiting:  []waiter{invited(1, noon.Add(time.Second)), waitingPod(2)},
				members:  alive("federator-0"),
			},
			want: []step{{action: invite, pod: "federator-2", uid: "u"}},
		},
		"its token has expired": {
			input: planInput{replicas: 3, waiting: []waiter{invited(1, noon)}, members: alive("federator-0")},
			want:  []step{{action: deleteToken, pod: "federator-1", secretUID: "s"}},
		},
		"a token from another source is kept": { // such a token has no known expiry
			input: planInput{replicas: 3, waiting: []waiter{invited(1, time.Time{})}, members: alive("federator-0")},
			want:  nil,
		},
		"a pod that is being scaled away": {
			input: planInput{replicas: 1, waiting: []waiter{waitingPod(1)}, members: alive("federator-0")},
			want:  nil,
		},
		"the StatefulSet is missing": {
			input: planInput{
				replicas:         -1, // unknown, so no pod counts as scaled away
				waiting:          []waiter{waitingPod(1)},
				members:          append(alive("federator-0"), dead("federator-7")...),
				unreachableSince: downForTwoMinutes("federator-7"),
			},
			want: []step{{action: invite, pod: "federator-1", uid: "u"}},
		},
		"a lost disk": {
			input: planInput{
				replicas:         3,
				waiting:          []waiter{waitingPod(1)},
				members:          append(alive("federator-0", "federator-2"), dead("federator-1")...),
				unreachableSince: downForTwoMinutes("federator-1"),
			},
			want: []step{{action: remove, pod: "federator-1", why: "its pod has an empty disk and is waiting to join again"}},
		},
		"a lost disk, told by its ID": {
			input: planInput{
				replicas:         2,
				waiting:          []waiter{onDisk("new", invited(1, time.Time{}))},
				members:          admittedOn("old"),
				unreachableSince: downForTwoMinutes("federator-1"),
			},
			want: []step{{action: remove, pod: "federator-1", why: "its pod has an empty disk and is waiting to join again"}},
		},
		"a slow join": {
			input: planInput{
				replicas:         2,
				waiting:          []waiter{onDisk("new", invited(1, noon.Add(time.Hour)))},
				members:          admittedOn("new"),
				unreachableSince: downForTwoMinutes("federator-1"),
			},
			want: nil,
		},
		"a pod has joined, and has just deleted its token": {
			input: planInput{
				replicas:         2,
				waiting:          []waiter{onDisk("new", waitingPod(1))},
				members:          admittedOn("new"),
				unreachableSince: map[string]time.Time{"federator-1": noon},
			},
			want: nil,
		},
		"an interrupted join has lost its token": {
			input: planInput{
				replicas:         2,
				waiting:          []waiter{onDisk("new", waitingPod(1))},
				members:          admittedOn("new"),
				unreachableSince: downForTwoMinutes("federator-1"),
			},
			want: []step{{action: invite, pod: "federator-1", uid: "u"}},
		},
		"a lost disk, unreachable only briefly": {
			input: planInput{
				replicas:         3,
				waiting:          []waiter{waitingPod(1)},
				members:          append(alive("federator-0"), dead("federator-1")...),
				unreachableSince: map[string]time.Time{"federator-1": noon},
			},
			want: nil,
		},
		"a lost disk of a member that is still alive": {
			input: planInput{replicas: 3, waiting: []waiter{waitingPod(1)}, members: alive("federator-0", "federator-1")},
			want:  nil,
		},
		"scaled down by two dead members, of which one is removed at a time": {
			input: planInput{
				replicas:         1,
				members:          append(alive("federator-0"), dead("federator-1", "federator-2")...),
				unreachableSince: downForTwoMinutes("federator-1", "federator-2"),
			},
			want: []step{{action: remove, pod: "federator-1", why: "StatefulSet federator was scaled to 1 pods"}},
		},
		"zero replicas pause the region and remove no member": {
			input: planInput{replicas: 0, members: append(alive("federator-0"), dead("federator-1")...),
				unreachableSince: downForTwoMinutes("federator-1")},
			want: nil,
		},
		"scaled down, and the live members leave by themselves": {
			input: planInput{replicas: 1, members: alive("federator-0", "federator-1", "federator-2")},
			want:  nil,
		},
		"members outside the StatefulSet are kept": {
			input: planInput{
				replicas:         1,
				members:          append(alive("federator-0"), dead("host-7", "other-3")...),
				unreachableSince: downForTwoMinutes("host-7", "other-3"),
			},
			want: nil,
		},
		"an unreachable member within the replicas is kept": {
			input: planInput{replicas: 3, members: append(alive("federator-0"), dead("federator-1")...),
				unreachableSince: downForTwoMinutes("federator-1")},
			want: nil,
		},
	} {
		test.input.set = "federator"
		test.input.now = noon
		test.input.removeAfter = time.Minute
		if found := plan(test.input); !reflect.DeepEqual(found, test.want) {
			t.Errorf("%s: expected %+v, found %+v", name, test.want, found)
		}
	}
}

// Only live pods of the StatefulSet "federator" count, so host and other-0 do not. Ordinals are compared as numbers.
func TestActingMemberHasLowestLiveOrdinal(t *testing.T) {
	for _, test := range []struct {
		want    string
		members []Member
	}{
		{
			"federator-0",
			[]Member{{Name: "federator-10", Alive: true}, {Name: "federator-2", Alive: true}, {Name: "federator-0", Alive: true}},
		},
		{
			"federator-2",
			[]Member{{Name: "federator-10", Alive: true}, {Name: "federator-2", Alive: true}, {Name: "federator-0", Alive: false}},
		},
		{"federator-10", []Member{{Name: "federator-10", Alive: true}, {Name: "host", Alive: true}, {Name: "other-0", Alive: true}}},
		{"", []Member{{Name: "federator-0", Alive: false}}},
	} {
		if found := actingMember("federator", test.members); found != test.want {
			t.Errorf("%v: expected %q, found %q", test.members, test.want, found)
		}
	}
}

// fakeMembership is a fake Membership that records its calls.
type fakeMembership struct {
	members []Member
	tokens  int
	removed []string
	refuses error
}

func (r *fakeMembership) Members(context.Context) ([]Member, error) { return r.members, nil }

func (r *fakeMembership) Invite(_ context.Context, pod string) (string, time.Time, error) {
	r.tokens++
	return fmt.Sprintf("token %d for %s", r.tokens, pod), noon.Add(time.Hour), nil
}

func (r *fakeMembership) Remove(_ context.Context, name string) error {
	if r.refuses == nil {
		r.removed = append(r.removed, name)
	}
	return r.refuses
}

// inviterOf returns the inviter that runs in a pod.
func inviterOf(core kubernetes.Interface, pod string, r *fakeMembership, now *time.Time) *Inviter {
	return &Inviter{
		Core:       core,
		Self:       Self{Name: pod, Namespace: testNamespace},
		Membership: r,
		Log:        slog.New(slog.DiscardHandler),
		Now:        func() time.Time { return *now },
	}
}

// The members federator-0 and federator-2 both run an inviter, and federator-1 is new. It must get exactly one token once it
// waits, a second when the first expires after an hour, and none after it has joined.
func TestInviterInvitesOnceAndAgainAfterExpiry(t *testing.T) {
	ctx := t.Context()
	now := noon
	p := podOf("federator-1", statefulSetWithReplicas(3))
	region := &fakeMembership{members: []Member{{Name: "federator-0", Alive: true}, {Name: "federator-2", Alive: true}}}
	first := inviterOf(p.Core, "federator-0", region, &now)
	second := inviterOf(p.Core, "federator-2", region, &now)
	reconcileBoth := func() {
		t.Helper()
		// Only first acts. It runs twice, because one pass deletes an expired token, and the next creates a new one.
		for _, i := range []*Inviter{second, first, first} {
			if err := i.reconcile(ctx); err != nil {
				t.Fatal(err)
			}
		}
	}
	token := func() string {
		secret, err := p.Core.CoreV1().Secrets(testNamespace).Get(ctx, JoinSecret("federator-1"), metav1.GetOptions{})
		if err != nil {
			return err.Error()
		}
		if len(secret.OwnerReferences) != 1 || secret.OwnerReferences[0].UID != "uid-federator-1" {
			t.Errorf("expected the pod to own the Secret, found %v", secret.OwnerReferences)
		}
		return string(secret.Data[TokenKey])
	}
	reconcileBoth()
	if region.tokens != 0 {
		t.Fatalf("no pod waits, but %d tokens were created", region.tokens)
	}

	// The new pod announces that it waits for a token.
	if err := p.Waiting(ctx); err != nil {
		t.Fatal(err)
	}
	reconcileBoth()
	if found := token(); found != "token 1 for federator-1" || region.tokens != 1 {
		t.Fatalf("expected exactly one token, found %q, %d tokens", found, region.tokens)
	}
	now = now.Add(time.Hour)
	reconcileBoth() // the expired token is replaced
	if found := token(); found != "token 2 for federator-1" || region.tokens != 2 {
		t.Fatalf("expected a second token, found %q, %d tokens", found, region.tokens)
	}

	// The pod has joined.
	if err := p.Settled(ctx); err != nil {
		t.Fatal(err)
	}
	reconcileBoth()
	if region.tokens != 2 {
		t.Errorf("the pod has joined, and %d tokens were made; want no third one", region.tokens)
	}
}

// Another inviter has just created the pod's Secret. A second invitation must neither fail nor overwrite it.
func TestInviterKeepsTokenOfRaceWinner(t *testing.T) {
	now := noon
	core := fake.NewClientset(&corev1.Secret{
		ObjectMeta: meta(JoinSecret("federator-1")),
		Data:       map[string][]byte{TokenKey: []byte("other")},
	})
	i := inviterOf(core, "federator-0", &fakeMembership{}, &now)
	if err := i.do(t.Context(), step{action: invite, pod: "federator-1"}); err != nil {
		t.Fatal(err)
	}
	secret, err := core.CoreV1().Secrets(testNamespace).Get(t.Context(), JoinSecret("federator-1"), metav1.GetOptions{})
	if err != nil || string(secret.Data[TokenKey]) != "other" {
		t.Errorf("expected the other inviter's token to stay, found %v, %v", secret, err)
	}
}

// federator-1 is down, and beyond the StatefulSet's one replica. Its removal is tried after a full minute of being unreachable.
func TestInviterRemovesLostMemberUnlessRegionRefuses(t *testing.T) {
	now := noon
	core := fake.NewClientset(statefulSetWithReplicas(1))
	region := &fakeMembership{members: []Member{{Name: "federator-0", Alive: true}, {Name: "federator-1", Alive: false}},
		refuses: errors.New("no quorum would be left")}
	i := inviterOf(core, "federator-0", region, &now)
	for _, after := range []time.Duration{0, 59 * time.Second} {
		now = noon.Add(after)
		if err := i.reconcile(t.Context()); err != nil {
			t.Errorf("after %v: got %v, want no attempt to remove the member yet", after, err)
		}
	}
	now = noon.Add(time.Minute)
	if err := i.reconcile(t.Context()); !errors.Is(err, region.refuses) {
		t.Errorf("expected the region's refusal, found %v", err)
	}
	region.members[1].Alive = true // the member responds again, which resets its timeout
	if err := i.reconcile(t.Context()); err != nil {
		t.Error(err)
	}

	// The member is lost again, and this time the region would allow its removal.
	region.members[1].Alive = false
	region.refuses = nil
	if err := i.reconcile(t.Context()); err != nil || len(region.removed) > 0 {
		t.Errorf("expected the timeout to restart, found %v, %v", region.removed, err)
	}
	now = now.Add(time.Minute)
	if err := i.reconcile(t.Context()); err != nil || len(region.removed) != 1 || region.removed[0] != "federator-1" {
		t.Errorf("expected federator-1 to be removed, found %v, %v", region.removed, err)
	}
}

// The three ConfigMaps have the label, but one has the wrong name, one is for another StatefulSet, and one has no owner.
func TestInviterIgnoresForeignConfigMap(t *testing.T) {
	now := noon
	labels := map[string]string{WaitingLabel: "true"}
	owner := []metav1.OwnerReference{ownedBy("federator-1", "u")}
	core := fake.NewClientset(statefulSetWithReplicas(3),
		&corev1.ConfigMap{
			ObjectMeta: metav1.ObjectMeta{Name: "other", Namespace: testNamespace, Labels: labels, OwnerReferences: owner},
			Data:       map[string]string{"pod": "federator-1"},
		},
		&corev1.ConfigMap{
			ObjectMeta: metav1.ObjectMeta{Name: WaitingName("mine-1"), Namespace: testNamespace, Labels: labels, OwnerReferences: owner},
			Data:       map[string]string{"pod": "mine-1"},
		},
		&corev1.ConfigMap{
			ObjectMeta: metav1.ObjectMeta{Name: WaitingName("federator-2"), Namespace: testNamespace, Labels: labels},
			Data:       map[string]string{"pod": "federator-2"},
		},
	)
	region := &fakeMembership{members: []Member{{Name: "federator-0", Alive: true}}}
	if err := inviterOf(core, "federator-0", region, &now).reconcile(t.Context()); err != nil || region.tokens > 0 {
		t.Errorf("expected no token, found %d tokens, %v", region.tokens, err)
	}
}
