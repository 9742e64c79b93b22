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

func TestInviterPlan(t *testing.T) {
	alive := func(names ...string) (out []Member) {
		for _, n := range names {
			out = append(out, Member{n, true})
		}
		return out
	}
	w := func(n int) waiter { return waiter{pod: fmt.Sprintf("federator-%d", n), uid: "u", ordinal: n} }
	invited := func(n int, expires time.Time) waiter {
		x := w(n)
		x.invited, x.secret, x.expires = true, "s", expires
		return x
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
			out = append(out, Member{n, false})
		}
		return out
	}
	for name, test := range map[string]struct {
		input planInput
		want  []step
	}{
		"all are members": {input: planInput{replicas: 3, members: alive("federator-0", "federator-1", "federator-2")}, want: nil},
		"two wait": {
			input: planInput{replicas: 3, waiting: []waiter{w(1), w(2)}, members: alive("federator-0")},
			want:  []step{{what: invite, pod: "federator-1", uid: "u"}, {what: invite, pod: "federator-2", uid: "u"}},
		},
		"a pod has a token": {
			input: planInput{replicas: 3, waiting: []waiter{invited(1, noon.Add(time.Second)), w(2)}, members: alive("federator-0")},
			want:  []step{{what: invite, pod: "federator-2", uid: "u"}},
		},
		"its token has expired": {
			input: planInput{replicas: 3, waiting: []waiter{invited(1, noon)}, members: alive("federator-0")},
			want:  []step{{what: withdraw, pod: "federator-1", secret: "s"}},
		},
		"a token from another source is kept": {
			input: planInput{replicas: 3, waiting: []waiter{invited(1, time.Time{})}, members: alive("federator-0")},
			want:  nil,
		},
		"a pod that is being scaled away": {
			input: planInput{replicas: 1, waiting: []waiter{w(1)}, members: alive("federator-0")},
			want:  nil,
		},
		"the StatefulSet is missing": {
			input: planInput{
				replicas:         -1,
				waiting:          []waiter{w(1)},
				members:          append(alive("federator-0"), dead("federator-7")...),
				unreachableSince: downForTwoMinutes("federator-7"),
			},
			want: []step{{what: invite, pod: "federator-1", uid: "u"}},
		},
		"a lost disk": {
			input: planInput{
				replicas:         3,
				waiting:          []waiter{w(1)},
				members:          append(alive("federator-0", "federator-2"), dead("federator-1")...),
				unreachableSince: downForTwoMinutes("federator-1"),
			},
			want: []step{{what: remove, pod: "federator-1", why: "its pod has an empty disk and is waiting to join again"}},
		},
		"a lost disk, unreachable only briefly": {
			input: planInput{
				replicas:         3,
				waiting:          []waiter{w(1)},
				members:          append(alive("federator-0"), dead("federator-1")...),
				unreachableSince: map[string]time.Time{"federator-1": noon},
			},
			want: nil,
		},
		"a lost disk of a member that is still alive": {
			input: planInput{replicas: 3, waiting: []waiter{w(1)}, members: alive("federator-0", "federator-1")},
			want:  nil,
		},
		"scaled down by two dead members, of which one is removed at a time": {
			input: planInput{
				replicas:         1,
				members:          append(alive("federator-0"), dead("federator-1", "federator-2")...),
				unreachableSince: downForTwoMinutes("federator-1", "federator-2"),
			},
			want: []step{{what: remove, pod: "federator-1", why: "StatefulSet federator was scaled to 1 pods"}},
		},
		"scaled to none, and started again": {
			input: planInput{replicas: 0, members: append(alive("federator-0"), dead("federator-1")...), unreachableSince: downForTwoMinutes("federator-1")},
			want:  nil,
		},
		"scaled down, and they are leaving": {
			input: planInput{replicas: 1, members: alive("federator-0", "federator-1", "federator-2")},
			want:  nil,
		},
		"a member without a pod": {
			input: planInput{
				replicas:         1,
				members:          append(alive("federator-0"), dead("host-7", "other-3")...),
				unreachableSince: downForTwoMinutes("host-7", "other-3"),
			},
			want: nil,
		},
		"a pod that died and comes back": {
			input: planInput{replicas: 3, members: append(alive("federator-0"), dead("federator-1")...), unreachableSince: downForTwoMinutes("federator-1")},
			want:  nil,
		},
	} {
		test.input.set, test.input.now, test.input.removeAfter = "federator", noon, time.Minute
		if found := plan(test.input); !reflect.DeepEqual(found, test.want) {
			t.Errorf("%s: expected %+v, found %+v", name, test.want, found)
		}
	}
}

func TestActingMemberHasLowestLiveOrdinal(t *testing.T) {
	for _, test := range []struct {
		want    string
		members []Member
	}{
		{"federator-0", []Member{{Name: "federator-10", Alive: true}, {Name: "federator-2", Alive: true}, {Name: "federator-0", Alive: true}}},
		{"federator-2", []Member{{Name: "federator-10", Alive: true}, {Name: "federator-2", Alive: true}, {Name: "federator-0", Alive: false}}},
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

func TestInviterInvitesOnceAndAgainAfterExpiry(t *testing.T) {
	ctx, now := t.Context(), noon
	p := podOf("federator-1", setOf(3))
	r := &fakeMembership{members: []Member{{Name: "federator-0", Alive: true}, {Name: "federator-2", Alive: true}}}
	first, second := inviterOf(p.Core, "federator-0", r, &now), inviterOf(p.Core, "federator-2", r, &now)
	reconcileBoth := func() {
		t.Helper()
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
			t.Errorf("expected the Secret to go with its pod, found %v", secret.OwnerReferences)
		}
		return string(secret.Data[TokenKey])
	}
	reconcileBoth()
	if r.tokens != 0 {
		t.Fatalf("no pod waits, but %d tokens were created", r.tokens)
	}
	if err := p.Waiting(ctx); err != nil {
		t.Fatal(err)
	}
	reconcileBoth()
	if found := token(); found != "token 1 for federator-1" || r.tokens != 1 {
		t.Fatalf("expected exactly one token, found %q, %d tokens", found, r.tokens)
	}
	now = now.Add(time.Hour)
	reconcileBoth() // the expired token is replaced
	if found := token(); found != "token 2 for federator-1" || r.tokens != 2 {
		t.Fatalf("expected a second token, found %q, %d tokens", found, r.tokens)
	}
	if err := p.Settled(ctx); err != nil {
		t.Fatal(err)
	}
	reconcileBoth()
	if r.tokens != 2 {
		t.Errorf("the pod has joined, and %d tokens were made", r.tokens)
	}
}

func TestInviterKeepsTokenOfRaceWinner(t *testing.T) {
	now := noon
	core := fake.NewClientset(&corev1.Secret{ObjectMeta: meta(JoinSecret("federator-1")), Data: map[string][]byte{TokenKey: []byte("other")}})
	i := inviterOf(core, "federator-0", &fakeMembership{}, &now)
	if err := i.do(t.Context(), step{what: invite, pod: "federator-1"}); err != nil {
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
	core := fake.NewClientset(setOf(1))
	r := &fakeMembership{members: []Member{{Name: "federator-0", Alive: true}, {Name: "federator-1", Alive: false}}, refuses: errors.New("no quorum would be left")}
	i := inviterOf(core, "federator-0", r, &now)
	for _, after := range []time.Duration{0, 59 * time.Second} {
		now = noon.Add(after)
		if err := i.reconcile(t.Context()); err != nil {
			t.Errorf("after %v: %v", after, err)
		}
	}
	now = noon.Add(time.Minute)
	if err := i.reconcile(t.Context()); !errors.Is(err, r.refuses) {
		t.Errorf("expected the region's refusal, found %v", err)
	}
	r.members[1].Alive = true // it was only slow
	if err := i.reconcile(t.Context()); err != nil {
		t.Error(err)
	}
	r.members[1].Alive, r.refuses = false, nil
	if err := i.reconcile(t.Context()); err != nil || len(r.removed) > 0 {
		t.Errorf("expected the timeout to restart, found %v, %v", r.removed, err)
	}
	now = now.Add(time.Minute)
	if err := i.reconcile(t.Context()); err != nil || len(r.removed) != 1 || r.removed[0] != "federator-1" {
		t.Errorf("expected federator-1 to be taken out, found %v, %v", r.removed, err)
	}
}

// The three ConfigMaps have the label, but one has the wrong name, one is for another StatefulSet, and one has no owner.
func TestInviterIgnoresForeignConfigMap(t *testing.T) {
	now := noon
	labels := map[string]string{WaitingLabel: "true"}
	owner := []metav1.OwnerReference{ownedBy("federator-1", "u")}
	core := fake.NewClientset(setOf(3),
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
	r := &fakeMembership{members: []Member{{Name: "federator-0", Alive: true}}}
	if err := inviterOf(core, "federator-0", r, &now).reconcile(t.Context()); err != nil || r.tokens > 0 {
		t.Errorf("expected no token, found %d tokens, %v", r.tokens, err)
	}
}
