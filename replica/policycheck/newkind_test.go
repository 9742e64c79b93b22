package policycheck

import (
	"testing"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/test/support/kindtest"
)

func TestANewPolicyKindIsCheckedAsAPolicy(t *testing.T) {
	kindtest.Declare(t, 99)
	status := traffic.Status{Origin: traffic.Origin{Kind: kindtest.Kind}, Acceptance: traffic.Condition{Reason: traffic.TargetNotFound}}
	s := &Snapshot{TrafficStatuses: []traffic.Status{status}}
	facts := &feature.Facts{
		Objects:  []*catalog.Object{{ObjectKey: catalog.ObjectKey{Kind: "clustercachepolicy", Name: "west-1/shop/a"}}},
		Replicas: []*catalog.Replica{{MaxProtocol: 98}},
	}
	problems := s.checkRoutes(facts)
	if len(problems) != 2 || problems[0].Code != codeTrafficPolicyRejected || problems[1].Code != codeRouteOldReplica {
		t.Errorf("expected a rejected policy and an old replica, found %+v", problems)
	}
}
