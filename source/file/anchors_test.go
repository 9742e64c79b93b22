package file

import (
	"fmt"
	"testing"
)

// Each file is read by the parser of whole files, and by the one that splits it into services.
func TestAnchorsMeanWhatTheyStandFor(t *testing.T) {
	const written = `services:
- {name: a/b, ports: [{port: 80}], endpoints: [{address: 10.0.0.1, zone: z}]}
- {name: a/c, ports: [{port: 80}], endpoints: [{address: 10.0.0.2, zone: z}]}
clients: [{prefix: 10.0.0.0/8, zone: z}]
`
	want, err := Parse([]byte(written), "c")
	if err != nil {
		t.Fatal(err)
	}
	for name, text := range map[string]string{
		"defaults in an extension": `x-service: &service {ports: [{port: 80}], endpoints: [{address: 10.0.0.1, zone: z}]}
services:
- {name: a/b, <<: *service}
- <<: *service
  name: a/c
  endpoints: [{address: 10.0.0.2, zone: z}]
clients: [{prefix: 10.0.0.0/8, zone: z}]
`,
		"a service defines an anchor again": `x-zone: &zone other
services:
- {name: a/b, ports: [{port: 80}], endpoints: [{address: 10.0.0.1, zone: &zone z}]}
- {name: a/c, ports: [{port: 80}], endpoints: [{address: 10.0.0.2, zone: z}]}
clients: [{prefix: 10.0.0.0/8, zone: *zone}]
`,
		"an extension without an alias": "x-note: text\n" + written,
		"empty documents":               "---\n# Source: services.yaml\n---\n" + written + "---\n",
	} {
		got, err := parse([]byte(text), "c", noOtherFile)
		if err != nil || fmt.Sprint(got.Services) != fmt.Sprint(want) {
			t.Errorf("%s: expected %v, found %v, %v", name, want, got.Services, err)
		}
		if !got.endsWithClients {
			t.Errorf("%s: expected the file to end with its clients", name)
		}
	}
}
