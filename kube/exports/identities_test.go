package exports

import (
	"strings"
	"testing"
)

// An annotation lists the service accounts that serve an export. Accounts that are invalid, in another namespace or beyond the
// limit are omitted and reported.
func TestExportNamesIdentitiesOfItsOwnNamespace(t *testing.T) {
	// NS stands for the export's namespace. message is a part of the verdict, and is empty if nothing may be omitted.
	for _, tt := range []struct{ annotation, want, message string }{
		{"", "", ""},
		{"web", "NS/web", ""},
		{" web,\nNS/web, spiffe://acme.example/ns/NS/sa/v2,", "NS/web spiffe://acme.example/ns/NS/sa/v2", ""},
		{"web,bank/teller", "NS/web", `identity "bank/teller" (expected a service account of this namespace)`},
		{"spiffe://acme.example/ns/bank/sa/NS", "", "of this namespace"},
		{"*,Web,spiffe://", "", "of this namespace"},
		{
			annotation: "a b c d e f g h i j k l m n o p q",
			want:       "NS/a NS/b NS/c NS/d NS/e NS/f NS/g NS/h NS/i NS/j NS/k NS/l NS/m NS/n NS/o NS/p",
			message:    "more than 16",
		},
	} {
		export := testExport("web")
		expand := strings.NewReplacer("NS", export.Namespace).Replace
		export.Annotations = map[string]string{IdentitiesAnnotation: expand(tt.annotation)}
		set, v := derive(serviceObjects{cluster: "west", export: export, service: testService("web"), zone: zones})
		omitsNothing := v.Message == Whole
		if found := strings.Join(set.Identities, " "); found != expand(tt.want) || !strings.Contains(v.Message, tt.message) ||
			(tt.message == "") != omitsNothing {
			t.Errorf("%q: expected %q and %q, found %q and %q", tt.annotation, tt.want, tt.message, found, v.Message)
		}
	}
}
