package docs_test

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/federator/federator/test/support/manual"
)

// commandsOfCalls are the commands that make each call of the operator API. The roles for apply and delete are in
// the table of kinds.
var commandsOfCalls = map[string][]string{
	"Version": {"version --agent"}, "Status": {"status"}, "Check": {"check"}, "Members": {"members"}, "Services": {"services"},
	"Endpoints": {"endpoints"}, "Resolve": {"resolve"}, "ListAudit": {"audit"}, "GetTrust": {"svid trust"},
	"CheckExport": {"export-rule check"},
	"PlanDrill":   {"drill plan"}, "ListDrills": {"drill list"}, "GetDrill": {"drill status"}, "ReportDrill": {"drill report"},
	"StartDrill": {"drill start"}, "StopDrill": {"drill stop"}, "ExtendDrill": {"drill extend"},
	"ListGates": {"drill gate list"}, "OpenGate": {"drill gate open"}, "CloseGate": {"drill gate close"},
	"ListSchedules": {"drill schedule list"},
	"RunSchedule":   {"drill schedule run"},
	"CAStatus":      {"ca status"}, "ChangeCA": {"ca rotate", "ca taint", "ca keep", "ca handover", "ca takeover", "ca set", "ca pause", "ca resume", "ca csr", "ca import", "ca detach"},
	"KeyringStatus": {"keyring status"}, "RotateKeyring": {"keyring rotate"},
	"ListTokens": {"token list"}, "CreateToken": {"token create"}, "RevokeToken": {"token delete"},
	"ListOperators": {"operator list"}, "CreateOperator": {"operator create"}, "DeleteOperator": {"operator delete"},
	"SignSVID": {"svid issue"}, "RequireMTLS": {"mtls require"}, "ListMTLS": {"mtls list"}, "DeleteMTLS": {"mtls delete"},
	"ListXDSServers": {"xds bootstrap"}, "ListXDSClients": {"xds clients"}, "GetXDSConfig": {"xds config"},
	"IssueJWT": {"svid serve"}, "CreateMachineToken": {"svid token create"}, "ListMachineTokens": {"svid token list"}, "RevokeMachineToken": {"svid token delete"},
	"GetBundles": {"trust-domain bundle"}, "PutTrustDomain": {"trust-domain add"}, "ListTrustDomains": {"trust-domain list"},
	"Leave": {"leave"}, "RemoveRegion": {"region delete"}, "Backup": {"backup"},
	"SetRegionTrust": {"region trust set"}, "ListRegionTrust": {"region trust list"},
}

func TestWhoMayDoWhatIsAsTheManualSays(t *testing.T) {
	// These use other services than Operator.
	may := map[string][]string{
		"viewer":   {"top", "ui", "failback", "promote", "history", "get", "evacuate"},
		"operator": {"maintenance start", "maintenance stop", "tap", "failback", "promote", "evacuate"},
	}
	for _, m := range regexp.MustCompile(`pb\.Operator_(\w+)_FullMethodName: +(\w+)`).FindAllStringSubmatch(page(t, "../peering/rpc/methods.go"), -1) {
		if commandsOfCalls[m[1]] == nil {
			t.Errorf("call %s: expected the commands that make it in this test", m[1])
		}
		for _, command := range commandsOfCalls[m[1]] {
			if !slices.Contains(may[m[2]], command) {
				may[m[2]] = append(may[m[2]], command)
			}
		}
	}
	who := section(t, page(t, "reference/security.md"), "Roles and permissions")
	for _, role := range []string{"viewer", "operator", "admin"} {
		_, row, found := strings.Cut(who, "| operator, role `"+role+"` |")
		if !found {
			t.Fatalf("security.md: expected a row for the role %s", role)
		}
		row, _, _ = strings.Cut(row, "\n")
		var told []string
		for _, quoted := range quotes.FindAllStringSubmatch(row, -1) {
			told = append(told, quoted[1])
		}
		manual.Same(t, "command of the role "+role, "reference/security.md", may[role], told)
	}
}
