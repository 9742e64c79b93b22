package policycheck

import (
	"testing"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/test/support/kindtest"
)

func TestANewPolicyKindIsCheckedAsAPolicy(t *testing.T) {
	kindtest.Declare(t, 99)
	status := traffic.Status{Origin: traffic.Origin{Kind: kindtest.Kind}, Acceptance: traffic.Condition{Reason: traffic.TargetNotFound}}
	s := &Snapshot{TrafficStatuses: []traffic.Status{status}}
	problems := s.checkRoutes(&feature.Facts{})
	if len(problems) != 1 || problems[0].Code != codeTrafficPolicyRejected {
		t.Errorf("expected a rejected policy, found %+v", problems)
	}
}
