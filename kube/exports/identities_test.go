package exports

import (
	"strings"
	"testing"
)

func TestExportNamesIdentitiesOfItsOwnNamespace(t *testing.T) {
	// NS stands for the export's namespace. message is a part of the verdict, and is empty if nothing may be omitted.
	for _, tt := range []struct{ annotation, want, message string }{
		{"", "", ""},
		{"web", "NS/web", ""},
		{" web,\nNS/web, spiffe://acme.example/ns/NS/sa/v2,", "NS/web spiffe://acme.example/ns/NS/sa/v2", ""},
		{"web,bank/teller", "NS/web", `identity "bank/teller" (expected a service account of this namespace)`},
		{"spiffe://acme.example/ns/bank/sa/NS", "", "of this namespace"},
		{"*,Web,spiffe://", "", "of this namespace"},
		{"a b c d e f g h i j k l m n o p q", "NS/" + strings.Join(strings.Split("abcdefghijklmnop", ""), " NS/"), "more than 16"},
	} {
		export := testExport("web")
		here := strings.NewReplacer("NS", export.Namespace).Replace
		export.Annotations = map[string]string{IdentitiesAnnotation: here(tt.annotation)}
		set, v := derive(serviceObjects{cluster: "west", export: export, service: testService("web"), zone: zones})
		if found := strings.Join(set.Identities, " "); found != here(tt.want) || !strings.Contains(v.Message, tt.message) ||
			(tt.message == "") != (v.Message == Whole) {
			t.Errorf("%q: expected %q and %q, found %q and %q", tt.annotation, tt.want, tt.message, found, v.Message)
		}
	}
}
