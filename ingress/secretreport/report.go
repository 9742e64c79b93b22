// Package secretreport carries the report of the ingress controller to the replicas of its cluster: the Secrets that
// Gateways may use, and the state of their Deployments and Services.
//
// A replica connects with mutual TLS, sends a token of its service account, and then only reads. It cannot ask for
// anything. The controller writes lines of JSON: first the whole report, and later what has changed.
package secretreport

import (
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/ingress/compile"
)

const (
	protocol = "federator-ingress"
	// heartbeat is how often the controller writes without a change, and patience how long either side waits for the other.
	heartbeat, patience = 5 * time.Second, 20 * time.Second
	// MaxSecretBytes limits the entries of a Secret, with their names.
	MaxSecretBytes = 2 << 20
	// maxLine has room for such a Secret in base64, and maxToken for any token.
	maxLine, maxToken = 2 * MaxSecretBytes, 16 << 10
)

// Report is what the controller knows. Its maps and their values are never changed.
type Report struct {
	Secrets map[traffic.Name]*compile.Secret
	// States has the GatewayClasses whose parameters are invalid, and the Gateways.
	States map[compile.Key]*State
}

// State says what became of a Gateway or a GatewayClass.
type State struct {
	UID types.UID
	compile.Deployment
}

// line is one step from a report to the next. A name or a key without its value removes an entry.
type line struct {
	Name   *traffic.Name   `json:"name,omitempty"`
	Secret *compile.Secret `json:"secret,omitempty"`
	Key    *compile.Key    `json:"key,omitempty"`
	State  *State          `json:"state,omitempty"`
	// Complete says that the lines so far make up a whole report.
	Complete bool `json:"complete,omitempty"`
	// Refusal says why the replica gets no report.
	Refusal string `json:"refusal,omitempty"`
}

// Changed returns the keys whose values differ between two maps of a report.
func Changed[K comparable, V any](old, next map[K]*V) (keys []K) {
	for key, value := range next {
		if old[key] != value {
			keys = append(keys, key)
		}
	}
	for key := range old {
		if next[key] == nil {
			keys = append(keys, key)
		}
	}
	return keys
}
