package imports

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	coordinationclient "k8s.io/client-go/kubernetes/typed/coordination/v1"
)

// Every update of the Lease conflicts. client-go would retry the release without a limit; the writer must give up after a few
// requests.
func TestLeaseConflictEndsAfterFewRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api, fed := newAPIServer(t), newFakeFederation()
		writer := api.start(t, "replica-0", fed.Catalog)
		advance(5 * time.Second)
		updates := 0
		api.set(func(api *server) {
			api.refusing = func(verb, resource, name string) error {
				if resource != "leases" {
					return nil
				}
				updates++
				if updates > 1000 {
					return errors.New("this never ends")
				}
				return apierrors.NewConflict(coordinationv1.Resource(resource), name, errors.New("the object has been modified"))
			}
		})
		// The holder tries to renew every two seconds, and gives up after ten.
		advance(20 * time.Second)
		api.set(func(*server) {
			if updates > 40 { // a generous bound for one attempt every two seconds, and the three of the release
				t.Errorf("20 s later: expected at most 40 updates of the Lease, found %d", updates)
			}
		})
		if writer.Leading() {
			t.Error("20 s later: expected no writer")
		}
		writer.stop()
	})
}

// Only the writes to the Lease fail. The holder must stop writing imports at renewDeadline, before another replica can acquire
// the Lease.
func TestLeaseHolderStopsTenSecondsAfterLastRenewal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api, fed := newAPIServer(t), newFakeFederation()
		fed.export(t, backend("west-1@us-west/a", healthy(2)))
		writer := api.start(t, "replica-0", fed.Catalog)
		defer writer.stop()
		advance(5 * time.Second)
		have, err := api.core.CoordinationV1().Leases("federator-system").Get(context.Background(), LeaseName, metav1.GetOptions{})
		if err != nil {
			t.Fatal(err)
		}
		last := have.Spec.RenewTime.Time
		api.set(func(api *server) {
			api.refusing = func(_, resource, _ string) error {
				if resource == "leases" {
					return errUnreachable
				}
				return nil
			}
		})
		advance(time.Until(last.Add(renewDeadline - time.Second)))
		if !writer.Leading() {
			t.Errorf("9 s after it was renewed: expected the writer to go on")
		}
		advance(time.Second + 10*time.Millisecond)
		api.clearWrites()
		fed.export(t, backend("west-1@us-west/a", healthy(1)))
		advance(leaseDuration)
		if got := api.written(); writer.Leading() || len(got) != 0 {
			t.Errorf("10 s after it was renewed: expected no writer and no writes, found %v and %v", writer.Leading(), got)
		}
	})
}

// hangingLeases is a Lease client whose requests never get a response.
type hangingLeases struct {
	coordinationclient.LeaseInterface
}

func (hangingLeases) Get(ctx context.Context, _ string, _ metav1.GetOptions) (*coordinationv1.Lease, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

// The API server never answers. status.since returns the start of its outage, or zero if there is none.
func TestLeaseRequestTimeoutCountsAsOutageButCancellationDoesNot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var status apiStatus
		client := lease{hangingLeases{}, leases{api: &status}}

		// The caller gives up before the request times out.
		ctx, cancel := context.WithCancel(context.Background())
		time.AfterFunc(time.Second, cancel)
		if _, err := client.Get(ctx, LeaseName, metav1.GetOptions{}); err == nil || !status.since().IsZero() {
			t.Errorf("canceled: expected no outage, found %v since %v", err, status.since())
		}

		// The request times out.
		begun := time.Now()
		_, err := client.Get(context.Background(), LeaseName, metav1.GetOptions{})
		if err == nil || !status.since().Equal(begun) {
			t.Errorf("expected an error and an outage since %v, found %v since %v", begun, err, status.since())
		}
		if took := time.Since(begun); took > leaseTimeout {
			t.Errorf("the request took %v, want at most %v", took, leaseTimeout)
		}
	})
}

// A replica shuts down without knowing that another one has taken its Lease. It must not release that Lease.
func TestLeaseOfAnotherHolderIsNotReleased(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api, fed := newAPIServer(t), newFakeFederation()
		writer := api.start(t, "replica-0", fed.Catalog)
		advance(5 * time.Second)
		ctx, client := context.Background(), api.core.CoordinationV1().Leases("federator-system")
		have, err := client.Get(ctx, LeaseName, metav1.GetOptions{})
		if err != nil {
			t.Fatal(err)
		}
		have.Spec.HolderIdentity = new("replica-1") // the first holder has not noticed yet
		if _, err := client.Update(ctx, have, metav1.UpdateOptions{}); err != nil {
			t.Fatal(err)
		}
		writer.stop()
		have, err = client.Get(ctx, LeaseName, metav1.GetOptions{})
		if err != nil || holder(have) != "replica-1" {
			t.Errorf("expected the Lease to stay with replica-1, found %q, %v", holder(have), err)
		}
	})
}

// startWithPermission starts a replica whose permission to write the test can switch.
func startWithPermission(mayWrite *atomic.Bool) func(*Config) {
	return func(c *Config) { c.May = mayWrite.Load }
}

// A replica that loses its permission to write (Config.May) hands the Lease over. It does not take even a free Lease until the
// permission returns.
func TestLeaseIsReleasedWhenReplicaMayNoLongerWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var firstMayWrite atomic.Bool
		firstMayWrite.Store(true)
		api, fed := newAPIServer(t), newFakeFederation()
		fed.export(t, backend("west-1@us-west/a", healthy(2)))
		first := api.start(t, "replica-0", fed.Catalog, startWithPermission(&firstMayWrite))
		advance(5 * time.Second)
		second := api.start(t, "replica-1", fed.Catalog)
		advance(5 * time.Second)
		if !first.Leading() || second.Leading() {
			t.Fatalf("expected the first to write, found %v and %v", first.Leading(), second.Leading())
		}

		// The first replica loses its permission, and the second takes over.
		firstMayWrite.Store(false)
		advance(eligibilityInterval + 10*time.Millisecond)
		if first.Leading() {
			t.Error("the replica still writes after losing the permission")
		}
		advance(leaseDuration + retryPeriod)
		api.clearWrites()
		fed.export(t, backend("west-1@us-west/a", healthy(1)))
		advance(time.Second)
		if status := first.Status(); !second.Leading() || len(api.written()) == 0 || status.Holder != "replica-1" {
			t.Errorf("expected the second to write, found %v and the writes %v; the first sees the holder %q",
				second.Leading(), api.written(), status.Holder)
		}

		// The Lease becomes free.
		second.stop()
		advance(time.Minute)
		if status := first.Status(); status.Writer || status.Holder != "" {
			t.Errorf("expected that nobody takes the Lease, found %+v", status)
		}

		// The permission returns.
		firstMayWrite.Store(true)
		advance(eligibilityInterval + 2*retryPeriod)
		if status := first.Status(); !status.Writer || status.Holder != "replica-0" {
			t.Errorf("expected the replica to write again, found %+v", status)
		}
	})
}

// A replica that may not write still reads the Lease, and so notices outages of the API server.
func TestAPIServerIsMonitoredWithoutWritePermission(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api, fed := newAPIServer(t), newFakeFederation()
		fed.export(t, backend("west-1@us-west/a", healthy(2)))
		var mayWrite atomic.Bool // stays false
		writer := api.start(t, "replica-0", fed.Catalog, startWithPermission(&mayWrite))
		advance(time.Minute)
		if got := api.written(); writer.Leading() || len(got) != 0 || writer.Status().Holder != "" {
			t.Errorf("expected no writer and no writes, found %+v and %v", writer.Status(), got)
		}
		for _, a := range api.core.Actions() {
			if a.GetResource().Resource == "leases" && a.GetVerb() != "get" {
				t.Errorf("expected that it only reads the Lease, found %s", a.GetVerb())
			}
		}
		api.set(func(api *server) { api.unreachable = true })
		advance(2 * retryPeriod)
		if writer.StaleSince().IsZero() {
			t.Error("the outage of the API server was not noticed")
		}
		api.set(func(api *server) { api.unreachable = false })
		advance(2 * retryPeriod)
		if since := writer.StaleSince(); !since.IsZero() {
			t.Errorf("the API server is back: expected no outage, found one since %v", since)
		}
	})
}

// The first writer's catalog is one version ahead of its successor's. The successor must leave the import alone, and say so.
func TestWriterReportsSinceWhenItIsBehind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, ahead, behind := newAPIServer(t), newFakeFederation(), newFakeFederation()

		// Each export advances the version of a catalog by one.
		behind.export(t, backend("west-1@us-west/a", healthy(3)))
		ahead.export(t, backend("west-1@us-west/a", healthy(3)))
		ahead.export(t, backend("west-1@us-west/a", healthy(2)))
		first := s.start(t, "replica-0", ahead.Catalog)
		advance(5 * time.Second)
		first.stop()
		begun := time.Now()
		r := s.start(t, "replica-1", behind.Catalog)
		advance(time.Minute)
		status := r.Status()
		if since := status.BehindSince; status.Behind != 1 || since.Before(begun) || since.After(begun.Add(10*time.Second)) {
			t.Errorf("it wrote %v; expected one service left alone since it began at %v, found %d since %v",
				s.written(), begun, status.Behind, since)
		}

		// The successor's catalog receives the missing change.
		behind.export(t, backend("west-1@us-west/a", healthy(2)))
		advance(behindPause + time.Second)
		if status := r.Status(); status.Behind != 0 || !status.BehindSince.IsZero() || status.Imports != 1 {
			t.Errorf("it has caught up: expected an import and none left alone, found %+v", status)
		}
	})
}
