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
		{annotation: "", want: "", message: ""},
		{annotation: "web", want: "NS/web", message: ""},
		{annotation: " web,\nNS/web, spiffe://acme.example/ns/NS/sa/v2,", want: "NS/web spiffe://acme.example/ns/NS/sa/v2", message: ""},
		{
			annotation: "web,bank/teller",
			want:       "NS/web",
			message:    `identity "bank/teller" (expected a service account of this namespace)`,
		},
		{annotation: "spiffe://acme.example/ns/bank/sa/NS", want: "", message: "of this namespace"},
		{annotation: "*,Web,spiffe://", want: "", message: "of this namespace"},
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
		if found := strings.Join(set.Identities, " "); found != expand(tt.want) {
			t.Errorf("%q: expected the identities %q, found %q", tt.annotation, expand(tt.want), found)
		}
		omitsNothing := v.Message == Whole
		if !strings.Contains(v.Message, tt.message) || (tt.message == "") != omitsNothing {
			t.Errorf("%q: expected the message %q, found %q", tt.annotation, tt.message, v.Message)
		}
	}
}
