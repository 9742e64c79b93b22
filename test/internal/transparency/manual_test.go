package transparency

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
)

// pathNames says to which paths a difference applies, in the words of the manual.
func pathNames(d difference) string {
	return map[[2]Traits]string{
		{ReadsHTTP, 0}:                     "HTTP",
		{ReadsHTTP, RoutesByHost}:          "`--serve` in HTTP mode, sidecars with HTTP",
		{RoutesByHost, 0}:                  "HTTP port, ingress",
		{FacesInternet, 0}:                 "ingress",
		{RecordsCalls, 0}:                  "HTTP port with telemetry",
		{TerminatesTLS, ReadsHTTP}:         "`--serve` with mTLS, a sidecar's port with an access policy or telemetry",
		{CrossesGateways, BetweenSidecars}: "gateways, except between sidecars",
		{CrossesGateways, 0}:               "gateways",
	}[[2]Traits{d.on, d.unless}]
}

func TestTheManualPrintsTheListOfDifferences(t *testing.T) {
	page, err := os.ReadFile("../../../docs/reference/proxies.md")
	if err != nil {
		t.Fatal(err)
	}
	table := "| path | difference |\n|---|---|\n"
	for _, d := range differences() {
		if pathNames(d) == "" {
			t.Errorf("pathNames has no name for the paths of %q", d.what)
		}
		table += fmt.Sprintf("| %s | %s |\n", pathNames(d), d.what)
	}
	if !strings.Contains(string(page), "\n\n"+table+"\n") {
		t.Errorf("expected docs/reference/proxies.md to have this table:\n%s", table)
	}
}

func TestDifferencesNameExistingCases(t *testing.T) {
	var names []string
	for _, c := range allCases() {
		if slices.Contains(names, c.name) {
			t.Errorf("two cases have the name %q", c.name)
		}
		names = append(names, c.name)
	}
	for _, d := range differences() {
		for name := range d.outcomes {
			if !slices.Contains(names, name) {
				t.Errorf("%q: there is no case %q", d.what, name)
			}
		}
	}
}

func TestOnlyListedDifferencesAreAllowed(t *testing.T) {
	const date, server = "response 1 header date", "response 1 header server"
	for _, tt := range []struct {
		what, testCase string
		traits         Traits
		direct, found  observations
		allowed        bool
	}{
		{"a listed header is added", "GET", ReadsHTTP, observations{}, observations{date: "now"}, true},
		{"on another kind of path", "GET", CrossesGateways, observations{}, observations{date: "now"}, false},
		{"that header is replaced", "GET", ReadsHTTP, observations{date: "then"}, observations{date: "now"}, false},
		{"another header is removed", "GET", ReadsHTTP, observations{server: "nginx"}, observations{}, false},
		{"a listed refusal", "CONNECT", ReadsHTTP, status("200"), status("404"), true},
		{"a listed refusal that no longer happens", "CONNECT", ReadsHTTP, status("200"), status("200"), false},
		{"that refusal in another case", "GET", ReadsHTTP, status("200"), status("404"), false},
	} {
		if problems := compare(tt.testCase, tt.traits, tt.direct, tt.found); (problems == nil) != tt.allowed {
			t.Errorf("%s: expected allowed=%t, found %q", tt.what, tt.allowed, problems)
		}
	}
}
