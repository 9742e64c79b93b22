package pod

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/federator/federator/catalog/kubenames"
)

// Member is a replica of the local region and cluster.
type Member struct {
	// Name is that of the replica's pod.
	Name string
	// Alive is true unless the replica is known to be down.
	Alive bool
	// DiskID identifies the replica's data directory. It may be empty.
	DiskID string
}

// Membership is the inviter's interface to the region.
type Membership interface {
	// Members lists the replicas of the local region and cluster.
	Members(ctx context.Context) ([]Member, error)
	// Invite makes a token for a replica of the local region and cluster.
	Invite(ctx context.Context, pod string) (token string, expires time.Time, err error)
	// Remove removes a replica permanently. It fails if the region would lose its quorum.
	Remove(ctx context.Context, name string) error
}

// Inviter creates join tokens for the new pods of a StatefulSet, and removes the members whose pods are permanently gone. Every
// replica runs one, but only the live member with the lowest ordinal acts. If two act at once, only one token reaches the Secret,
// and the other expires unused.
type Inviter struct {
	Core       kubernetes.Interface
	Self       Self
	Membership Membership
	Log        *slog.Logger
	// Now is the clock.
	Now func() time.Time
	// Every is the interval between reconciliations. 0 means 5 s.
	Every time.Duration
	// Patience is how long a member must be unreachable before it is removed. 0 means a minute.
	Patience time.Duration
	// ReplicaName returns the name under which a new pod joins. If it is nil, that is the pod's name.
	ReplicaName func(pod string) string

	unreachableSince map[string]time.Time // by member name
}

// Run reconciles the cluster's members with the pods of its StatefulSet until ctx ends.
func (i *Inviter) Run(ctx context.Context) error {
	pod := Pod{Every: cmp.Or(i.Every, 5*time.Second)} // used only for its pause
	lastLogged := ""
	for pod.pause(ctx) == nil {
		err := i.reconcile(ctx)
		if message := fmt.Sprint(err); err != nil && message != lastLogged && ctx.Err() == nil {
			i.Log.Warn("could not reconcile the StatefulSet's pods with the region's members; retrying", "error", err)
			lastLogged = message
		} else if err == nil {
			lastLogged = ""
		}
	}
	return nil
}

func (i *Inviter) reconcile(ctx context.Context) error {
	members, err := i.Membership.Members(ctx)
	if err != nil {
		return fmt.Errorf("members: %w", err)
	}
	i.trackUnreachable(members)
	set, _, err := i.Self.Ordinal()
	if err != nil || actingMember(set, members) != i.Self.Name {
		return err
	}
	s := planInput{set: set, members: members, now: i.Now(), unreachableSince: i.unreachableSince, removeAfter: cmp.Or(i.Patience, time.Minute)}
	if s.replicas, err = replicasOf(ctx, i.Core, i.Self.Namespace, set); err != nil {
		return err
	}
	if s.waiting, err = i.waiting(ctx, set); err != nil {
		return err
	}
	var errs []error
	for _, step := range plan(s) {
		errs = append(errs, i.do(ctx, step))
	}
	return errors.Join(errs...)
}

func (i *Inviter) trackUnreachable(members []Member) {
	unreachable := map[string]time.Time{}
	for _, m := range members {
		if m.Alive {
			continue
		}
		unreachable[m.Name] = i.Now()
		if since, ok := i.unreachableSince[m.Name]; ok {
			unreachable[m.Name] = since
		}
	}
	i.unreachableSince = unreachable
}

// waiting lists the pods of the set that wait for a token.
func (i *Inviter) waiting(ctx context.Context, set string) ([]waiter, error) {
	list, err := i.Core.CoreV1().ConfigMaps(i.Self.Namespace).List(ctx, metav1.ListOptions{LabelSelector: WaitingLabel})
	if err != nil {
		return nil, fmt.Errorf("list the pods that are waiting for a token: %w", err)
	}
	var out []waiter
	for _, c := range list.Items {
		itsSet, ordinal, err := ordinalOf(c.Data["pod"])
		if err != nil || itsSet != set || c.Name != WaitingName(c.Data["pod"]) || len(c.OwnerReferences) != 1 {
			continue // no pod of this StatefulSet has created this ConfigMap
		}
		w := waiter{pod: c.Data["pod"], uid: string(c.OwnerReferences[0].UID), ordinal: ordinal, diskID: c.Data[diskKey]}
		secret, err := i.Core.CoreV1().Secrets(i.Self.Namespace).Get(ctx, JoinSecret(w.pod), metav1.GetOptions{})
		switch {
		case err == nil:
			w.secretUID = string(secret.UID)
			w.invited = true
			w.expires, _ = time.Parse(time.RFC3339, secret.Annotations[ExpiresAnnotation]) // zero if the annotation is missing
		case !apierrors.IsNotFound(err):
			return nil, fmt.Errorf("the Secret %s: %w", JoinSecret(w.pod), err)
		}
		out = append(out, w)
	}
	return out, nil
}

func (i *Inviter) do(ctx context.Context, s step) error {
	switch s.action {
	case remove:
		i.Log.Info("removing a replica from the region", "member", s.pod, "why", s.why)
		if err := i.Membership.Remove(ctx, s.pod); err != nil {
			return fmt.Errorf("remove %s (%s): %w", s.pod, s.why, err)
		}
		return nil
	case deleteToken:
		sameUID := metav1.DeleteOptions{Preconditions: metav1.NewUIDPreconditions(s.secretUID)}
		err := i.Core.CoreV1().Secrets(i.Self.Namespace).Delete(ctx, JoinSecret(s.pod), sameUID)
		return deleteError("Secret", JoinSecret(s.pod), err)
	}
	token, expires, err := i.Membership.Invite(ctx, s.pod)
	if err != nil {
		return fmt.Errorf("token for %s: %w", s.pod, err)
	}
	replica := s.pod
	if i.ReplicaName != nil {
		replica = i.ReplicaName(s.pod)
	}
	_, err = i.Core.CoreV1().Secrets(i.Self.Namespace).Create(ctx, &corev1.Secret{
		ObjectMeta: metav1.ObjectMeta{
			Name: JoinSecret(s.pod), OwnerReferences: []metav1.OwnerReference{ownedBy(s.pod, s.uid)},
			Annotations: map[string]string{ExpiresAnnotation: expires.UTC().Format(time.RFC3339)},
		},
		Data: map[string][]byte{TokenKey: []byte(token), kubenames.ReplicaKey: []byte(replica)},
	}, metav1.CreateOptions{})
	if err != nil && !apierrors.IsAlreadyExists(err) {
		return fmt.Errorf("the Secret %s: %w", JoinSecret(s.pod), err)
	}
	i.Log.Info("created a join token for a pod", "member", s.pod, "secret", JoinSecret(s.pod))
	return nil
}

// replicasOf returns a StatefulSet's desired replicas, or -1 if it does not exist or is being deleted.
func replicasOf(ctx context.Context, core kubernetes.Interface, namespace, set string) (int, error) {
	s, err := core.AppsV1().StatefulSets(namespace).Get(ctx, set, metav1.GetOptions{})
	switch {
	case apierrors.IsNotFound(err) || (err == nil && s.DeletionTimestamp != nil):
		return -1, nil
	case err != nil:
		return -1, fmt.Errorf("StatefulSet %s: %w", set, err)
	case s.Spec.Replicas == nil:
		return 1, nil // the default of Kubernetes
	}
	return int(*s.Spec.Replicas), nil
}

// actingMember returns the live member with the lowest ordinal, or "".
func actingMember(set string, members []Member) string {
	first, lowest := "", 0
	for _, m := range members {
		itsSet, ordinal, err := ordinalOf(m.Name)
		if m.Alive && err == nil && itsSet == set && (first == "" || ordinal < lowest) {
			first, lowest = m.Name, ordinal
		}
	}
	return first
}

type planInput struct {
	set              string // the name of the StatefulSet
	replicas         int    // -1 if unknown
	waiting          []waiter
	members          []Member
	now              time.Time
	removeAfter      time.Duration
	unreachableSince map[string]time.Time
}

// waiter is a pod that waits for a token.
type waiter struct {
	pod, uid string
	ordinal  int
	diskID   string // "" for a pod of release 0.5 or earlier
	// invited is true if the pod's Secret exists. expires is zero if that Secret has no expiry time.
	invited   bool
	secretUID string
	expires   time.Time
}

// step is an action for one pod.
type step struct {
	action    action
	pod       string
	uid       string // for invite: the pod's UID
	secretUID string // for deleteToken
	why       string // for remove
}

type action int

const (
	invite      action = iota // create a token
	deleteToken               // delete an expired token
	remove                    // remove the member from the region
)

// plan returns the steps to take.
//
//   - A waiting pod that is not a member gets a token, and a new one after that expires.
//   - A waiting pod that is a member with another disk has lost that disk. The old member is removed
//     once it has been unreachable for a while.
//   - A waiting pod that is a member with the same disk is still joining, or was interrupted. It must not
//     be removed, because the region would then permanently reject the key on its disk. After a while it gets
//     a token, in case it has not stored its admission. A second join with the same key is allowed.
//   - A member whose ordinal is beyond the StatefulSet's replicas failed to leave by itself,
//     and is removed once it has been unreachable for a while. Zero replicas pause the region
//     and remove no member.
//
// At most one member is removed at a time, so that the voters are chosen again in between.
func plan(s planInput) []step {
	var steps []step
	removing := false
	longUnreachable := func(name string) bool {
		since, ok := s.unreachableSince[name]
		return ok && s.now.Sub(since) >= s.removeAfter
	}
	removeIfLongUnreachable := func(name, why string) {
		if longUnreachable(name) && !removing {
			steps = append(steps, step{action: remove, pod: name, why: why})
			removing = true
		}
	}
	for _, w := range s.waiting {
		wanted := s.replicas < 0 || w.ordinal < s.replicas
		member := slices.IndexFunc(s.members, func(m Member) bool { return m.Name == w.pod })
		joining := member >= 0 && w.diskID != "" && w.diskID == s.members[member].DiskID
		switch {
		case member >= 0 && !joining:
			removeIfLongUnreachable(w.pod, "its pod has an empty disk and is waiting to join again")
		case joining && !longUnreachable(w.pod): // it is probably about to start
		case !wanted: // the pod is being scaled away
		case !w.invited:
			steps = append(steps, step{action: invite, pod: w.pod, uid: w.uid})
		case !w.expires.IsZero() && !s.now.Before(w.expires):
			steps = append(steps, step{action: deleteToken, pod: w.pod, secretUID: w.secretUID})
		}
	}
	for _, m := range s.members {
		itsSet, ordinal, err := ordinalOf(m.Name)
		if err == nil && itsSet == s.set && s.replicas > 0 && ordinal >= s.replicas {
			removeIfLongUnreachable(m.Name, fmt.Sprintf("StatefulSet %s was scaled to %d pods", s.set, s.replicas))
		}
	}
	return steps
}
