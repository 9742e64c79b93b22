package convert

import (
	"net/netip"
	"strings"
	"testing"
)

var testOptions = Options{Namespace: "shop", Name: "other", Address: netip.MustParseAddr("10.0.0.9")}

// TestNoPartOfTheInputIsLostWithoutANote has inputs whose parts are easy to overlook. The
// services file must contain each text of want, and the notes each text of notes.
func TestNoPartOfTheInputIsLostWithoutANote(t *testing.T) {
	const web = `{"name": "web", "port": 80, "address": "10.0.0.1"}`
	for name, tt := range map[string]struct {
		tool, data         string
		want, notes, never []string
	}{
		"services beside service": {tool: "consul", data: `{"service": ` + web + `, "services": [{"name": "db", "port": 5432}]}`,
			want: []string{"shop/web", "shop/db"}},
		"concatenated JSON": {tool: "consul", data: `{"service": ` + web + "}\n\ufeff" + `{"service": {"name": "db", "port": 5432}}`,
			want: []string{"shop/web", "shop/db"}},
		"a repeated JSON key": {tool: "consul", data: `{"service": ` + web + `, "service": {"name": "db", "port": 1, "port": 5432}}`,
			want: []string{"shop/web", "port: 5432"}, notes: []string{`is repeated or has an unexpected value ("port"; line 1)`}},
		"concatenated HCL":           {tool: "consul", data: "services = [{name = \"web\"}]\nservices = [{name = \"db\"}]\n", want: []string{"shop/web", "shop/db"}},
		"whole numbers with a point": {tool: "consul", data: `{"service": {"name": "web", "port": 80.0, "weights": {"passing": 5.0}}}`, want: []string{"port: 80", "weight: 5"}},
		"a trailing comma":           {tool: "consul", data: `{"services": [` + web + `,],}`, want: []string{"shop/web"}},
		"several ports": {tool: "consul", data: `service {
			name = "api"
			ports = [{name = "admin_ui", port = 9090}, {name = "http", port = 8080, default = true}]
			check { http = "http://localhost:9090/", interval = "5s" }
			}`,
			want: []string{"ports: - name: http port: 8080 - name: admin-ui port: 9090 check: http: path: / port: admin-ui"}, notes: []string{`renamed to "admin-ui"`}},
		"a check with service_id, before its service": {tool: "consul",
			data: `{"checks": [{"name": "alive", "service_id": "web", "http": "http://localhost/up", "interval": "5s"}]} {"service": ` + web + `}`,
			want: []string{"path: /up"}, never: []string{"alive"}},
		"a check of an unknown service": {tool: "consul", data: `{"service": ` + web + `, "check": {"name": "alive", "service_id": "db", "tcp": "localhost:1"}}`,
			notes: []string{`its service "db" was not converted`}, never: []string{"check"}},
		"IDs that differ by an underscore": {tool: "consul",
			data: `{"web_1": {"Service": "web", "Address": "10.0.0.1", "Port": 80}, "web1": {"Service": "web", "Address": "10.0.0.2", "Port": 80}}`,
			want: []string{"10.0.0.1", "10.0.0.2"}},
		"IDs that are keywords": {tool: "consul",
			data: `{"check": {"Service": "a", "Port": 80}, "node": {"Service": "b", "Port": 80}, "service": {"Service": "c", "Port": 80}, "watches": {"Service": "d", "Port": 80}}`,
			want: []string{"shop/a", "shop/b", "shop/c", "shop/d"}},
		"the host name in a URL": {tool: "consul", data: `{"service": {"name": "web", "port": 80, "check": {"http": "http://shop.example/up", "interval": "5s"}}}`,
			want: []string{"host: shop.example"}, notes: []string{"its check connected to shop.example"}},
		"thresholds that mean something else": {tool: "consul",
			data: `{"service": {"name": "web", "port": 80,
				"check": {"tcp": "localhost:80", "failures_before_critical": 2, "success_before_passing": 3}}}`,
			notes: []string{"one refused connection already pauses", "one success is enough"}},
		"a password in a URL": {tool: "consul", data: `{"service": {"name": "web", "port": 80, "check": {"http": "http://me:secret@localhost/", "interval": "5s"}}}`,
			notes: []string{"the user and password"}, never: []string{"secret"}},
		"a credential in a header": {tool: "consul",
			data: `{"service": {"name": "web", "port": 80, "check": {"http": "http://localhost/", "header": {"Accept": ["*/*"], "Authorization": ["Bearer x"]}}}}`,
			want: []string{"Authorization: Bearer x"}, notes: []string{`permits only the check ("Authorization"; line 1)`}},
		"a check of another port": {tool: "consul", data: `{"service": {"name": "db", "port": 5432, "check": {"http": "https://127.0.0.1:8008/primary"}}}`,
			want: []string{"- name: tcp port: 5432 - name: health port: 8008"}, notes: []string{`its port is named "tcp"`}},
		"a UDP check": {tool: "consul", data: `{"service": {"name": "syslog", "port": 514, "checks": [{"udp": "localhost:514"}, {"http": "http://localhost:81/"}]}}`,
			want: []string{"- name: udp port: 514 protocol: UDP - name: health port: 81"}, notes: []string{`its port "udp" is a UDP port`}},
		"a UDP and a TCP check of one port": {tool: "consul", data: `{"service": {"name": "dns", "port": 53, "checks": [{"udp": "localhost:53"}, {"tcp": "localhost:53"}]}}`,
			want: []string{"- name: tcp port: 53"}, notes: []string{"has a UDP check too"}, never: []string{"UDP"}},
		"another check of the second instance": {tool: "consul", data: `{"services": [
			{"name": "web", "port": 80, "address": "10.0.0.1", "check": {"http": "http://10.0.0.1/a", "interval": "5s"}},
			{"name": "web", "port": 80, "address": "10.0.0.2", "check": {"http": "http://10.0.0.2:81/b", "interval": "5s"}}]}`,
			want: []string{"path: /a"}, notes: []string{`different checks, but a service can have only one: all get the check of line 2 ("check"; line 3)`}, never: []string{"81"}},
		"the same check at each instance's own address and port": {tool: "consul", data: `{"services": [
			{"name": "web", "port": 80, "address": "10.0.0.1", "check": {"http": "https://10.0.0.1:90/", "interval": "5s"}},
			{"name": "web", "port": 80, "address": "10.0.0.2", "check": {"http": "https://10.0.0.2:91/", "interval": "5s"}}]}`,
			want: []string{"port: health", "ports: {health: 91}"}, never: []string{"serverName"}},
		"Consul's defaults": {tool: "consul", data: `{"service": {"name": "web", "port": 80, "check": {"http": "http://localhost/", "interval": "30s"}}}`,
			want: []string{"status: 200-399,429 interval: 30s timeout: 10s healthyThreshold: 1 unhealthyThreshold: 1"}},
		"settings beyond the limits": {tool: "consul",
			data:  `{"service": {"name": "web", "port": 80, "check": {"tcp": "localhost:80", "interval": "1h", "timeout": "2m", "failures_before_critical": 30}}}`,
			notes: []string{"from 1h0m0s to 5m0s", "from 2m0s to 1m0s", `"30" was changed to 10`}},
		"a check of a service without a port": {tool: "consul", data: `{"service": {"name": "job", "check": {"tcp": "localhost:81", "interval": "5s"}}}`,
			want: []string{"headless: true ports: - name: health port: 81 check: tcp: {}"}},
		"a node check": {tool: "consul", data: `{"check": {"name": "disk", "args": ["df"], "interval": "5s"}} {"name": "ssh", "tcp": "localhost:22"} {"service": ` + web + `}`,
			notes: []string{"a node check is left out"}, never: []string{"disk", "ssh"}},
		"a node check in HCL": {tool: "consul", data: "check {\nname = \"disk\"\nttl = \"5s\"\n}\nservice {\nname = \"web\"\n}\n",
			notes: []string{"a node check is left out"}, never: []string{"disk"}},
		"an agent's settings": {tool: "consul",
			data:  `{"node_meta": {"name": "rack", "id": "1"}, "watches": [{"type": "service", "service": "db"}], "segments": [{"name": "alpha", "port": 8303}], "service": ` + web + `}`,
			notes: []string{`"node_meta", "watches", "segments"`}, never: []string{"rack", "db", "alpha"}},
		"the services of one node": {tool: "consul", data: `{"Node": {"Address": "10.0.0.3"}, "Services": {"web": {"ID": "web", "Service": "web", "Port": 80}}}`,
			want: []string{"10.0.0.3"}},
		"a payload for the catalog": {tool: "consul", data: `{"Node": "n", "Address": "10.0.0.3", "Service": {"ID": "w", "Service": "web", "Port": 80},
			"Check": {"CheckID": "c", "ServiceID": "w", "Definition": {"TCP": "10.0.0.3:80", "Interval": "7s"}}}`,
			want: []string{"10.0.0.3", "interval: 7s"}},
		"several datacenters": {tool: "consul", data: `[{"Datacenter": "a", "Address": "10.0.0.1", "ServiceName": "web"}, {"Datacenter": "b", "Address": "10.0.0.2", "ServiceName": "web"}]`,
			notes: []string{"the datacenters a, b were merged"}},
		"several file_sd documents": {tool: "prometheus", data: "- targets: [10.0.0.1:1]\n---\n- targets: [10.0.0.2:1]\n", want: []string{"10.0.0.1", "10.0.0.2"}},
		"merged labels": {tool: "prometheus", data: "- {targets: [10.0.0.1], labels: &l {job: a, __scheme__: https}}\n- {targets: ['[fd00::1]'], labels: {<<: *l, zone: B_1}}\n",
			want: []string{"name: https port: 443", "fd00::1 zone: b-1"}},
		"a misspelled key": {tool: "prometheus", data: "- {targets: [10.0.0.1:1], label: {job: a}}\n", notes: []string{`("label"; line 1)`}},
		"subsets with different ports": {tool: "endpoints", data: `{"kind": "EndpointsList", "items": [{"metadata": {"name": "web"}, "subsets": [
			{"addresses": [{"ip": "10.0.0.1"}], "ports": [{"name": "a", "port": 1}]}, {"addresses": [{"ip": "10.0.0.2"}], "ports": [{"name": "b", "port": 2}]}]}]}
			{"kind": "Endpoints", "metadata": {"name": "idle"}}`,
			want: []string{"10.0.0.1", "10.0.0.2"}, notes: []string{"some endpoints do not have the port 2", "service shop/idle: the Endpoints object is left out"}},
	} {
		t.Run(name, func(t *testing.T) {
			out, notes, err := Convert(tt.tool, []byte(tt.data), testOptions)
			if err != nil {
				t.Fatal(err)
			}
			services := strings.Join(strings.Fields(string(out)), " ")
			expectTexts(t, services, tt.want, true)
			expectTexts(t, services, tt.never, false)
			expectTexts(t, strings.Join(notes.Texts, "\n"), tt.notes, true)
		})
	}
}

func expectTexts(t *testing.T, text string, parts []string, present bool) {
	t.Helper()
	for _, part := range parts {
		if strings.Contains(text, part) != present {
			t.Errorf("expected the presence of %q to be %v in\n%s", part, present, text)
		}
	}
}
