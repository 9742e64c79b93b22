package traffic

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

func TestTheManualHasTheTableOfCapabilities(t *testing.T) {
	names := map[Client]string{}
	for i, name := range []string{"Envoy", "Go", "Java", "C-core", "Node", "DNS, kube-proxy and TCP"} {
		names[Envoy<<i] = name
	}
	var rows []string // the last two cells of each row
	features := map[string][]string{}
	for _, c := range Capabilities() {
		var clients []string
		for client := Envoy; client <= ConnectionLevel; client <<= 1 {
			if Supports(client, c.Feature) {
				clients = append(clients, names[client])
			}
		}
		if c.Otherwise == "" && !Supports(GRPC, c.Feature) {
			c.Otherwise = "the setting is ignored"
		}
		row := fmt.Sprintf("%s | %s |", strings.Join(clients, ", "), c.Otherwise)
		if features[row] == nil {
			rows = append(rows, row)
		}
		features[row] = append(features[row], fmt.Sprint(c.Feature))
	}
	var table strings.Builder
	table.WriteString("| features | clients that have them | in a gRPC client without them |\n|---|---|---|\n")
	for _, row := range rows {
		fmt.Fprintf(&table, "| %s | %s\n", strings.Join(features[row], "; "), row)
	}
	page, err := os.ReadFile("../../../docs/reference/routes.md")
	if err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(string(page)+"\n", table.String()+"\n") {
		t.Errorf("expected this table in docs/reference/routes.md:\n%s", &table)
	}
}
