package sidecar

import (
	"encoding/json"
	"strings"
	"testing"
)

func TestTheClaimsOfAMachineAreValidated(t *testing.T) {
	const port = `{"protocol": "TCP", "port": 80}`
	for machine, want := range map[string]string{
		`"outboundPort": 1, "key": "18446744073709551615"`:                               "",
		`"outboundPort": 1, "inboundPort": 2, "service": "web", "ports": [` + port + `]`: "",
		`"inboundPort": 2`: "outbound port",
		`"outboundPort": 1, "service": "web", "ports": [` + port + `]`:                           "inbound port",
		`"outboundPort": 1, "inboundPort": 2, "ports": [` + port + `]`:                           "DNS label",
		`"outboundPort": 1, "service": "other/web"`:                                              "DNS label",
		`"outboundPort": 1, "inboundPort": 2, "service": "web", "ports": [{"port": 80}]`:         "TCP port",
		`"outboundPort": 1, "ports": [` + strings.Repeat(port+",", MaxMachinePorts) + port + `]`: "at most 64",
	} {
		var node Node
		if err := json.Unmarshal([]byte(`{"pod": "host", "addresses": ["10.0.0.1"], "secrets": "/run", "machine": {`+machine+`}}`), &node); err != nil {
			t.Fatal(err)
		}
		if err := node.Validate(); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%.100s: found %v, want %q", machine, err, want)
		}
	}
}
