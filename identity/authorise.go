package identity

import (
	"errors"
	"fmt"
)

// ErrNotAuthorised is wrapped by the error for a peer that is authenticated but not allowed.
var ErrNotAuthorised = errors.New("not authorised")

// Authoriser decides whether a verified peer may use a connection.
type Authoriser func(ID) error

// AllowReplica admits every replica of the trust domain.
func AllowReplica(trustDomain string) Authoriser {
	return allow("a replica of "+trustDomain, func(id ID) bool {
		return id.Kind == Replica && id.TrustDomain == trustDomain
	})
}

// AllowRegion admits the replicas of one region.
func AllowRegion(trustDomain, region string) Authoriser {
	return allow("a replica of region "+region, func(id ID) bool {
		return id.Kind == Replica && id.TrustDomain == trustDomain && id.Region == region
	})
}

// AllowOperator admits the operators of the trust domain.
func AllowOperator(trustDomain string) Authoriser {
	return allow("an operator of "+trustDomain, func(id ID) bool {
		return id.Kind == Operator && id.TrustDomain == trustDomain
	})
}

// AllowWorkload admits the workloads of the trust domain.
func AllowWorkload(trustDomain string) Authoriser {
	return allow("a workload of "+trustDomain, func(id ID) bool {
		return id.Kind == Workload && id.TrustDomain == trustDomain
	})
}

// AllowID admits exactly one identity.
func AllowID(want ID) Authoriser {
	return allow(want.String(), func(id ID) bool { return id == want })
}

// AllowAny admits a peer if any of the authorisers admits it.
func AllowAny(authorisers ...Authoriser) Authoriser {
	return func(id ID) error {
		if len(authorisers) == 0 {
			return fmt.Errorf("peer %s: %w", id, ErrNotAuthorised)
		}
		var errs []error
		for _, a := range authorisers {
			err := a(id)
			if err == nil {
				return nil
			}
			errs = append(errs, err)
		}
		return errors.Join(errs...)
	}
}

func allow(expected string, ok func(ID) bool) Authoriser {
	return func(id ID) error {
		if ok(id) {
			return nil
		}
		return fmt.Errorf("peer %s: %w: expected %s", id, ErrNotAuthorised, expected)
	}
}
