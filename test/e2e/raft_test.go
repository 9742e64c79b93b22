//go:build e2e

package e2e

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/requests"
)

// apply writes a policy for a service of that name, over the CLI of a replica.
func apply(f *fleet.Fleet, r *fleet.Replica, name string, order ...string) fleet.Result {
	document := requests.PolicyDocument(name, "{regionOrder: ["+joined(order)+"]}")
	return f.Pipe(document, "apply", "-f", "-", "--socket", r.Sock, "--timeout", "5s")
}

func joined(words []string) string {
	text := ""
	for i, w := range words {
		if i > 0 {
			text += ", "
		}
		text += w
	}
	return text
}

func policiesAre(r *fleet.Replica, want ...string) error {
	found, err := r.Policies()
	if err == nil && !slices.Equal(found, want) {
		err = fmt.Errorf("%s: expected the policies %v, found %v", r, want, found)
	}
	return err
}

func without(all []*fleet.Replica, gone ...*fleet.Replica) []*fleet.Replica {
	return slices.DeleteFunc(slices.Clone(all), func(r *fleet.Replica) bool { return slices.Contains(gone, r) })
}

func TestNothingAcknowledgedIsLostWhenOneAMajorityOrAllReplicasCrash(t *testing.T) {
	f := newFleet(t)
	endpoints := f.Endpoints(1)
	f.Serve("west", fleet.ServicesFile(checkout, endpoints...))
	f.Grow(3, "west")
	f.Voters("west")
	all := f.Replicas("west")
	var wrote, tokens []string
	for round, crash := range [][]*fleet.Replica{all[:1], all[1:], all} {
		for i, r := range all { // any replica takes a write
			name := fmt.Sprintf("shop/round-%d-%d", round, i)
			apply(f, r, name, "west").OK(t)
			wrote = append(wrote, name)
			tokens = append(tokens, r.Token())
		}
		for _, r := range crash {
			r.Kill()
		}
		for _, r := range crash {
			r.Start()
		}
		for _, r := range all {
			r.Ready()
			await.Until(f, 15*time.Second, r.String()+" to hold every policy", func() error { return policiesAre(r, wrote...) })
			await.Until(f, 15*time.Second, r.String()+" to hold every token", func() error {
				var list pb.ListTokensResponse
				err := r.Ask(&list, "token", "list")
				if err == nil && len(list.GetTokens()) != 2+len(tokens) { // two let replicas in
					err = fmt.Errorf("expected %d tokens, found %d", 2+len(tokens), len(list.GetTokens()))
				}
				return err
			})
		}
		f.AnswersAll(10*time.Second, all, checkout, "west", endpoints...)
	}
	late := f.Place("west", "west-3")
	late.Join(tokens[0]).OK(t)
	late.Start()
	late.Ready()
	await.Until(f, 10*time.Second, "a late replica to know everything", func() error { return policiesAre(late, wrote...) })
	f.AnswersAll(10*time.Second, []*fleet.Replica{late}, checkout, "west", endpoints...)
}
