package diagnose

import (
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/federation/feature"
)

func TestCheckPermissions(t *testing.T) {
	v := &View{}
	if found := feature.Visible(v.checkPermissions(), noon); len(found) != 0 {
		t.Errorf("without a cluster: expected nothing, found %+v", found)
	}
	since := time.Now()
	v.MissingRights = []MissingRight{
		{Right: "create events of the core API group", Where: "shop", Role: "ClusterRole federator", Since: since},
		{Right: "list nodes of the core API group", Role: "ClusterRole federator", Since: since},
	}
	found := feature.Visible(v.checkPermissions(), noon)
	if len(found) != 2 {
		t.Fatalf("expected one problem for each of the two permissions, found %+v", found)
	}
	p := found[0]
	if p.Severity != severe || p.Code != codeKubernetesRights.Code || p.Subject != "create events of the core API group" ||
		!p.Since.AsTime().Equal(since) {
		t.Errorf("expected the error kubernetes-rights about creating events since %v, found %+v", since, p)
	}
	if !strings.Contains(p.Found, "for shop") || !strings.Contains(p.Action, "ClusterRole federator") {
		t.Errorf("expected the texts to name the namespace and the role, found %+v", p)
	}
	if strings.Contains(found[1].Found, " for ") {
		t.Errorf("expected no namespace for a cluster-wide permission, found %+v", found[1])
	}
}
