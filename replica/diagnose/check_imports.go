package diagnose

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/problem"
	"github.com/federator/federator/signals/health"
)

var (
	codeImportsUnanswered = problem.Services.Declare("imports-unanswered", problem.Warning, "API server does not respond",
		problem.ShowsAfter(10*time.Second))
	codeImportsRefused   = problem.Services.Declare("imports-refused", problem.Error, "Replica may not write imports")
	codeImportsUnwritten = problem.Services.Declare("imports-unwritten", problem.Warning, "Imports are not written")
	codeImportsBehind    = problem.Services.Declare("imports-behind", problem.Warning, "Imports are out of date",
		problem.See("../../kube/DESIGN.md#the-import-writer"), problem.ShowsAfter(time.Minute))
	codeImportsRejected  = problem.Services.Declare("imports-rejected", problem.Error, "Import is refused")
	codeImportsForeign   = problem.Services.Declare("imports-foreign", problem.Warning, "Name of an import is taken")
	codeImportsContested = problem.Services.Declare("imports-contested", problem.Warning, "Imports are being reverted",
		problem.See("../../kube/DESIGN.md#the-import-writer"))
)

// Imports is the state of the ServiceImports in this replica's Kubernetes cluster. One replica, the writer, maintains them.
type Imports struct {
	Writer             bool      // whether this replica is the writer
	Holder             string    // the replica that holds the writer's Lease, if any
	Unanswered         time.Time // since when the API server has not responded; zero while it responds
	Refused, Unknown   string    // the API server's errors, if it denies access to the Lease or lacks a resource type
	Imports, Behind    int       // the number of imports, and of those written from newer data than this replica has
	BehindSince        time.Time
	Foreign, Contested []string // objects that federator did not create, and objects that another controller keeps reverting
	// Rejected has the API server's reason for each service whose write it keeps refusing.
	Rejected map[catalog.ServiceName]string
}

// unwrittenAfter is how long there may be no writer after a start.
const unwrittenAfter = 30 * time.Second

func (i *Imports) toProto() *pb.ImportsStatus {
	if i == nil {
		return nil
	}
	return &pb.ImportsStatus{
		Writer: i.Writer, Holder: i.Holder, UnansweredSince: feature.Timestamp(i.Unanswered), Refused: i.Refused,
		Imports: uint32(i.Imports), Behind: uint32(i.Behind),
		Foreign: brief.Most(i.Foreign, health.MaxPerCode), Contested: brief.Most(i.Contested, health.MaxPerCode),
	}
}

func (v *View) checkImports() []feature.Problem {
	imports := v.Imports
	if imports == nil {
		return nil
	}
	var out []feature.Problem
	subject := "imports of cluster " + v.Self.Cluster
	switch {
	case !imports.Unanswered.IsZero():
		out = append(out, feature.Problem{Code: codeImportsUnanswered, Subject: subject,
			Expected: "the API server responds",
			Found:    "it does not respond to this replica; existing imports stay unchanged, and kube-proxy keeps using them",
			Action:   "fix the connection to the Kubernetes API server; all imports are reconciled when it is back",
			Since:    imports.Unanswered})
	case imports.Refused != "":
		out = append(out, feature.Problem{Code: codeImportsRefused, Subject: subject,
			Expected: "replicas may read and acquire the import writer's Lease", Found: imports.Refused,
			Action: "apply the manifests of this release, which include the roles and bindings: federator install --context CLUSTER"})
	case imports.Unknown != "":
		out = append(out, feature.Problem{Code: codeImportsUnwritten, Subject: subject,
			Expected: "the API server serves the resource types that imports use", Found: imports.Unknown,
			Action: "install the CustomResourceDefinitions of the Multi-Cluster Services API; until then no service is imported"})
	case imports.Holder == "" && !imports.Writer && v.Now.Sub(v.Started) > unwrittenAfter:
		out = append(out, feature.Problem{Code: codeImportsUnwritten, Subject: subject,
			Expected: "one replica writes the imports", Found: "no replica holds the Lease federator-imports",
			Action: "a replica normally acquires the Lease within 15 seconds; if none does, look for halted or removed replicas among the other problems, and read the logs of the cluster's replicas"})
	}
	if !imports.BehindSince.IsZero() {
		out = append(out, feature.Problem{Code: codeImportsBehind, Subject: subject,
			Expected: "the writer's data is at least as new as the existing imports",
			Found: fmt.Sprintf("%d services are not updated, because another replica wrote their imports from newer data",
				imports.Behind),
			Action: "look for other problems of this replica, such as stream-stale or no-leader; if there are none, " +
				"restart it so that another replica becomes the writer",
			Since: imports.BehindSince})
	}
	for _, name := range slices.SortedFunc(maps.Keys(imports.Rejected), catalog.ServiceName.Compare) {
		out = append(out, feature.Problem{
			Code:     codeImportsRejected,
			Subject:  "ServiceImport " + name.String(),
			Expected: "the API server accepts its import",
			Found:    fmt.Sprintf("it refuses a write: %.500s", imports.Rejected[name]),
			Action:   "change the quota, the permission or the admission policy that the message names; the write is repeated within 30 s",
		})
	}
	for _, object := range imports.Foreign {
		out = append(out, feature.Problem{Code: codeImportsForeign, Subject: object,
			Expected: "the name is free, or federator manages the object",
			Found:    "an object that federator did not create has this name, and federator does not change it",
			Action:   "delete or rename the object; the import then completes automatically"})
	}
	for _, object := range imports.Contested {
		p := feature.Problem{Code: codeImportsContested, Subject: object,
			Expected: "the object stays as this replica writes it",
			Found:    "another controller or a webhook keeps reverting it, so federator writes it less often",
			Action:   "find the other writer with kubectl get KIND NAME -o yaml --show-managed-fields, and check the admission webhooks; configure them to ignore objects with the label federator.dev/import"}
		if strings.HasPrefix(object, "ServiceExport ") {
			p.Expected, p.Found = "the conditions stay as this replica writes them", "another controller keeps overwriting them, so federator writes them less often"
			p.Action = "find the other writer with kubectl get KIND NAME -o yaml --show-managed-fields; run only one controller of the Multi-Cluster Services API for this export"
		}
		out = append(out, p)
	}
	return out
}
