package objects

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/replica/builtin"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/suite"
)

// batchProtocol is the first Raft protocol that writes several objects as one change.
const batchProtocol = 16

// changeCount returns the number of changes in the stream that the region replicates to other regions.
func (a *agent) changeCount() uint64 { return a.node.Own().Version.Seq }

// All objects of one command are written atomically, so other regions never see a part of them.
func TestApplyAndDeleteMakeOneChange(t *testing.T) {
	a := newAgent(t, builtin.Kinds())
	trust := document("RegionTrust", "us-west", `{regions: []}`) // this kind cannot be deleted
	for _, step := range []struct{ line, input string }{
		{"apply -f -", everyKind(a)},
		{"delete -f -", strings.Replace(everyKind(a), trust, "", 1)},
	} {
		before := a.changeCount()
		if out := a.succeeds(step.input, step.line); a.changeCount() != before+1 || strings.Contains(out, "not one change") {
			t.Errorf("%s: expected one change, found %d:\n%s", step.line, a.changeCount()-before, out)
		}
	}
}

// Validation looks at the state after the whole command, and not at each object alone.
func TestObjectsAreCheckedAgainstTheOthersOfTheirCommand(t *testing.T) {
	a := newAgent(t, builtin.Kinds())
	before := a.changeCount()
	// The policy names a port that the service in the same input lacks.
	for _, line := range []string{"apply -f -", "apply --dry-run -f -"} {
		a.fails(checkoutService+document("MTLSPolicy", "shop/checkout", "{ports: [nothing]}"), line, `port "nothing"`)
	}
	if a.changeCount() != before {
		t.Error("the service was written without its policy")
	}

	rule := func(name, clusters string) string {
		return document("ExportRule", name, `{services: ["shop/*"], clusters: [`+clusters+`]}`)
	}
	// The agent's cluster west-1 exports checkout. Rules a and b allow that, and c allows no cluster. Deleting a and b together
	// would leave only c, which forbids the export. Without any rule, the export is allowed.
	a.succeeds(checkoutService+rule("a", "west-1")+rule("b", "west-1")+rule("c", ""), "apply -f -")
	before = a.changeCount()
	a.fails(noStdin, "delete exportrules a b", "would refuse")
	if a.changeCount() != before {
		t.Error("one of the rules was deleted")
	}
	a.succeeds(noStdin, "delete exportrules a b c")
}

// refusingProposer refuses each command that has an object of one kind.
type refusingProposer struct {
	*agent
	kind catalog.ObjectKind
}

func (p refusingProposer) Propose(ctx context.Context, meta state.Meta, cmd state.Command) (state.Result, error) {
	if body, _ := json.Marshal(cmd); strings.Contains(string(body), fmt.Sprintf(`"kind":%q`, p.kind)) {
		return state.Result{}, errors.New("the disk is full")
	}
	return p.agent.Propose(ctx, meta, cmd)
}

// The proposer fails every command that contains a ResolutionPolicy. The service in the same input must not be stored either.
func TestWriteThatRaftRefusesChangesNothing(t *testing.T) {
	a := newAgent(t, builtin.Kinds())
	before := a.changeCount()
	a.server.Proposer = refusingProposer{a, catalog.KindPolicy}
	a.fails(checkoutService+document("ResolutionPolicy", "default", "{}"), "apply -f -", "the disk is full", "none of them has changed")
	if a.changeCount() != before {
		t.Error("the service was written without the policy")
	}
}

// Each command changes only one object, because the gate is unchanged in the second. So the region must not move to batchProtocol,
// which would prevent a downgrade.
func TestApplyOfOneObjectAllowsDowngrade(t *testing.T) {
	a := newAgent(t, builtin.Kinds())
	gate := document("DrillGate", "payments", "{operators: [alice]}")
	a.succeeds(gate, "apply -f -")
	a.succeeds(gate+document("ResolutionPolicy", "default", "{}"), "apply -f -")
	a.node.Read(func(st *state.State) {
		if st.About().Protocol >= batchProtocol {
			t.Errorf("protocol %d is in force, want less than %d", st.About().Protocol, batchProtocol)
		}
	})
}

// A change that is too large for one Raft entry is refused, except that static services are then written in parts.
func TestChangeAboveSizeLimit(t *testing.T) {
	suite.Full.Require(t)
	const anyProtocol = 0
	a := newAgent(t, append(builtin.Kinds(), greetingKind(anyProtocol))) // Greeting is a kind that exists only in tests
	var greetings, services strings.Builder
	for i := range 4200 { // about 4 MB: the request is accepted, but does not fit in one change
		greetings.WriteString(document("Greeting", fmt.Sprint("shop/g", i), "{text: "+strings.Repeat("x", 950)+"}"))
	}
	// Split the documents between two files, because one would exceed the size limit of a file.
	half := strings.Index(greetings.String()[greetings.Len()/2:], "---") + greetings.Len()/2
	t.Chdir(t.TempDir()) // short names keep the request within its own limit
	must.OK(t, os.WriteFile("a", []byte(greetings.String()[:half]), 0o600))
	must.OK(t, os.WriteFile("b", []byte(greetings.String()[half:]), 0o600))
	before := a.changeCount()
	a.fails(noStdin, "apply -f a -f b", "nothing was changed", "limit of one change")
	if a.changeCount() != before {
		t.Error("something was written")
	}

	// 250 services of 250 endpoints are too large for one change too, but are accepted.
	services.WriteString("services:\n")
	for i := range 250 {
		fmt.Fprintf(&services, "- {name: shop/s%d, ports: [{port: 80}], endpoints: [", i)
		for j := range 250 {
			fmt.Fprintf(&services, "{address: 10.0.%d.%d}, ", i, j+1)
		}
		services.WriteString("]}\n")
	}
	a.succeeds(services.String(), "apply -f -", "shop/s249 created", "its services are written in parts")
}
