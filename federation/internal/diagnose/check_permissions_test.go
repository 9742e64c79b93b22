package diagnose

import (
	"strings"
	"testing"
	"time"
)

func TestCheckPermissions(t *testing.T) {
	v := &View{}
	if found := v.checkPermissions(); len(found) != 0 {
		t.Errorf("without a cluster: expected nothing, found %+v", found)
	}
	since := time.Now()
	v.MissingRights = []MissingRight{
		{Right: "create events of the core API group", Where: "shop", Role: "ClusterRole federator", Since: since},
		{Right: "list nodes of the core API group", Role: "ClusterRole federator", Since: since},
	}
	found := v.checkPermissions()
	if len(found) != 2 {
		t.Fatalf("expected two, found %+v", found)
	}
	p := found[0]
	if p.Severity != severe || p.Code != codeKubernetesRights || p.Subject != "create events of the core API group" || !p.Since.Equal(since) ||
		!strings.Contains(p.Found, "for shop") || !strings.Contains(p.Action, "ClusterRole federator") {
		t.Errorf("expected an error with the permission, its namespace, its role and its start, found %+v", p)
	}
	if strings.Contains(found[1].Found, " for ") {
		t.Errorf("expected no namespace for a cluster-wide permission, found %+v", found[1])
	}
}
