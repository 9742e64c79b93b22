package traffic

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

func TestTheManualHasTheTableOfCapabilities(t *testing.T) {
	var table strings.Builder
	table.WriteString("| feature | Envoy | gRPC Go | gRPC Java | gRPC C-core | gRPC Node | DNS, kube-proxy, TCP | in a gRPC client without it |\n|---|---|---|---|---|---|---|---|\n")
	for _, c := range Capabilities() {
		fmt.Fprintf(&table, "| %s |", c.Feature)
		for client := Envoy; client <= ConnectionLevel; client <<= 1 {
			table.WriteString(map[bool]string{true: " yes |", false: " no |"}[Supports(client, c.Feature)])
		}
		if c.Otherwise == "" && !Supports(GRPC, c.Feature) {
			c.Otherwise = "the setting is ignored"
		}
		fmt.Fprintf(&table, " %s |\n", c.Otherwise)
	}
	page, err := os.ReadFile("../../../docs/reference/routes.md")
	if err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(string(page)+"\n", table.String()+"\n") {
		t.Errorf("expected this table in docs/reference/routes.md:\n%s", &table)
	}
}
