package deploy

import (
	"fmt"
	"strings"
	"testing"

	"github.com/federator/federator/mesh/inject"
)

// The DaemonSet gets the node's directories only for the capture mode cni, and a token for the replicas only for the node daemon.
func TestTheDaemonSetHasOnlyWhatItsPartsNeed(t *testing.T) {
	cni := inject.Installation{Enabled: true, Capture: inject.CaptureCNI}
	for _, v := range []Values{{}, {NodeDaemon: true}, {Sidecars: cni}, {NodeDaemon: true, Sidecars: cni, OpenShift: true}} {
		v.Region = "us-west"
		v.Cluster = "west-1"
		v.Namespace = "fed"
		v.Image = "own:1"
		objects := rendered(t, v)
		exists := v.NodeDaemon || v.Sidecars.UsesCNI()
		for _, c := range []struct {
			object, text string
			want         bool
		}{
			{"DaemonSet/federator-node", "image:own:1", exists},
			{"DaemonSet/federator-node", "namespace:kube-system", exists},
			{"DaemonSet/federator-node", "runAsUser:0", exists},
			{"DaemonSet/federator-node", "hostPath", v.Sidecars.UsesCNI()},
			{"DaemonSet/federator-node", inject.CaptureVariable + " value:cni", v.Sidecars.UsesCNI()},
			{"DaemonSet/federator-node", "audience:federator-gateway", v.NodeDaemon},
			{"DaemonSet/federator-node", NodeNamespaceVariable + " value:fed]", v.NodeDaemon},
			{"ClusterRole/federator-node", "rules:[map[apiGroups:[] resources:[pods] verbs:[list watch]]]", exists},
			{"Role/federator-node", "namespace:fed] rules:[map[apiGroups:[] resourceNames:[federator-gateway-trust] " +
				"resources:[configmaps] verbs:[get]]]", v.NodeDaemon},
			{"RoleBinding/federator-node", "namespace:fed] roleRef", v.NodeDaemon},
			{"RoleBinding/federator-node", "kind:ServiceAccount name:federator-node namespace:kube-system", v.NodeDaemon},
			{"ConfigMap/federator", "nodeDaemon:true", v.NodeDaemon},
			{"Role/federator", "federator-gateway-trust] resources:[configmaps] verbs:[update]", true},
		} {
			if got := strings.Contains(fmt.Sprint(objects[c.object]), c.text); got != c.want {
				t.Errorf("node daemon %t, cni %t: %s has %q: %t", v.NodeDaemon, v.Sidecars.UsesCNI(), c.object, c.text, got)
			}
		}
	}
}
