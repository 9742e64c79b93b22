package diagnose

import (
	"testing"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/kinds/kindtest"
	"github.com/federator/federator/internal/policy/traffic"
)

func TestANewPolicyKindIsCheckedAsAPolicy(t *testing.T) {
	kindtest.Declare(t, 99)
	status := traffic.Status{Origin: traffic.Origin{Kind: kindtest.Kind}, Acceptance: traffic.Condition{Reason: traffic.TargetNotFound}}
	v := &View{
		TrafficStatuses: []traffic.Status{status},
		Objects:         []*catalog.Object{{ObjectKey: catalog.ObjectKey{Kind: "clustercachepolicy", Name: "west-1/shop/a"}}},
		Members:         []MemberView{{Replica: catalog.Replica{MaxProtocol: 98}}},
	}
	problems := v.checkRoutes()
	if len(problems) != 2 || problems[0].code != "traffic-policy-rejected" || problems[1].code != "route-old-replica" {
		t.Errorf("expected a rejected policy and an old replica, found %+v", problems)
	}
}
