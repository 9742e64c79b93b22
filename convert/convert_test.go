package convert

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/source/file"
)

// lines writes what a services file says, a line a service.
func lines(t *testing.T, data []byte) string {
	t.Helper()
	s, err := file.Parse(data, "c")
	if err != nil {
		t.Fatalf("%v\n%s", err, data)
	}
	var out []string
	for _, set := range s.Sets {
		line := set.Service.String()
		for _, p := range set.Ports {
			line += " " + p.Name + ":" + strings.TrimPrefix(netip.AddrPortFrom(netip.IPv4Unspecified(), p.Number).String(), "0.0.0.0:") + "/" + string(p.Protocol)
		}
		if set.Check != nil {
			line += " " + string(set.Check.Asks()) + "(" + set.Check.Port + set.Check.Path + set.Check.Service + " " + set.Check.Interval.String() + detailText(set.Check) + ")"
		}
		for _, e := range set.Endpoints {
			line += " " + endpointText(&e)
		}
		out = append(out, line)
	}
	return strings.Join(out, "\n")
}

// detailText writes what a check does besides.
func detailText(c *catalog.Check) (text string) {
	if c.Detail.TLS {
		text += " tls"
	}
	for _, part := range []string{c.Detail.ServerName, c.Host, strings.TrimSpace(c.Detail.Headers)} {
		if part != "" {
			text += " " + part
		}
	}
	if c.Detail.SkipVerify {
		text += " any"
	}
	return text
}

func endpointText(e *catalog.Endpoint) string {
	text := e.ID
	if e.ID != e.Address.String() {
		text += "=" + e.Address.String()
	}
	for name, n := range e.Ports {
		text += "," + name + strings.TrimPrefix(netip.AddrPortFrom(netip.IPv4Unspecified(), n).String(), "0.0.0.0")
	}
	if e.Zone != "" {
		text += "," + e.Zone
	}
	if e.Weight != 1 {
		text += ",weighted"
	}
	return text
}

func TestAFileOfAnotherToolBecomesAServicesFile(t *testing.T) {
	for name, tt := range map[string]struct{ tool, data, want, note string }{
		"Consul, JSON": {"consul",
			`{"service": {"name": "web", "port": 8080, "address": "10.0.0.1", "weights": {"passing": 5}, "tags": ["v1"],
			  "check": {"http": "http://localhost:8080/health", "interval": "10s", "timeout": "1s"}}}`,
			"shop/web http:8080/TCP http(/health 10s) 10.0.0.1,weighted", "its tags are left out"},
		"Consul, HCL": {"consul", `
service {
  name = "web_front"
  port = 80
  checks = [{ tcp = "localhost:81", interval = "5s" }, { args = ["/bin/true"], interval = "5s" }]
}
service {
  name = "db"
  address = "10.0.0.2"
  port = 5432
  check { grpc = "127.0.0.1:5432/shop.DB", interval = "1s" }
}`,
			"shop/db grpc:5432/TCP grpc(shop.DB 1s) 10.0.0.2\nshop/web-front tcp:80/TCP health:81/TCP tcp(health 5s) 10.0.0.9", "names are DNS labels"},
		"Consul, HTTPS": {"consul", `{"services": [{"name": "web", "port": 443, "check": {"http": "https://localhost/", "interval": "1s",
			  "tls_server_name": "web.example", "header": {"X_Probe": ["a", "b"], "Host": ["shop.example"]}}}]}`,
			"shop/web https:443/TCP http(/ 1s tls web.example shop.example X_Probe: a, b) 10.0.0.9", "set panicThresholdPercent: 0"},
		"Consul, TLS": {"consul", `
service {
  name = "db"
  port = 5432
  check { tcp = "127.0.0.1:5432", tcp_use_tls = true, tls_skip_verify = true, interval = "1s" }
}
service {
  name = "api"
  port = 80
  check { grpc = "api.example:80/shop.API", grpc_use_tls = true, interval = "1s" }
}
service {
  name = "posted"
  port = 80
  check { http = "https://10.0.0.9:80/x", method = "POST", header { Accept = ["text/plain"] }, interval = "1s" }
}`,
			"shop/api grpc:80/TCP grpc(shop.API 1s tls api.example) 10.0.0.9\nshop/db tcp:5432/TCP tcp( 1s tls 127.0.0.1 any) 10.0.0.9\nshop/posted https:80/TCP http(/x 1s tls Accept: text/plain) 10.0.0.9", "now sends GET"},
		"Consul's agent": {"consul", `{"web1": {"ID": "web1", "Service": "web", "Address": "10.0.0.1", "Port": 80, "Weights": {"Passing": 1}},
			"web2": {"ID": "web2", "Service": "web", "Address": "10.0.0.1", "Port": 81}, "p": {"Service": "web-proxy", "Kind": "connect-proxy", "Port": 2}}`,
			"shop/web tcp:80/TCP 10.0.0.1 10.0.0.1:81=10.0.0.1,tcp:81", "part of Consul itself"},
		"Consul, meta": {"consul", `service {
  name = "web"
  port = 80
  meta { version = "2" }
}`,
			"shop/web tcp:80/TCP 10.0.0.9", "its meta is left out"},
		"Consul, mesh": {"consul", `{"service": {"name": "web", "port": 80, "connect": {"sidecar_service": {}}}}`,
			"shop/web tcp:80/TCP 10.0.0.9", "(connect) are left out"},
		"Consul, another address for other datacenters": {"consul", `[{"ServiceName": "web", "ServiceAddress": "10.0.0.1", "ServicePort": 80,
			"ServiceTaggedAddresses": {"lan": {"address": "10.0.0.1", "port": 80}, "wan": {"address": "198.51.100.1", "port": 80}}}]`,
			"shop/web tcp:80/TCP 10.0.0.1", `tagged addresses are left out: clients in all regions get the same address and port of an endpoint ("wan"; line 2)`},
		"Consul, nothing besides": {"consul", `[{"Node": {"Address": "10.0.0.3", "Meta": {"consul-network-segment": ""}}, "Service": {"ID": "web", "Service": "web", "Tags": [], "Address": "10.0.0.1",
			"TaggedAddresses": {"wan_ipv4": {"Address": "10.0.0.1", "Port": 80}, "wan": {"Address": "10.0.0.1", "Port": 80}}, "Meta": null, "Port": 80, "Weights": {"Passing": 1, "Warning": 1},
			"EnableTagOverride": false, "Proxy": {"Mode": "", "MeshGateway": {}, "Expose": {}}, "Connect": {"Native": false}, "PeerName": ""}}]`,
			"shop/web tcp:80/TCP 10.0.0.1", ""},
		"Consul's catalog": {"consul", `[{"Node": "n", "Address": "10.0.0.3", "ServiceName": "web", "ServiceAddress": "", "ServicePort": 80}, {"Address": "10.0.0.4", "ServiceName": "web", "ServicePort": 80}]`,
			"shop/web tcp:80/TCP 10.0.0.3 10.0.0.4", ""},
		"several answers of Consul": {"consul", `[[{"Node": {"Address": "10.0.0.3"}, "Service": {"Service": "web", "Port": 80}}], [], [{"Node": {"Address": "10.0.0.3"}, "Service": {"Service": "db", "Port": 81}}]]`,
			"shop/db tcp:81/TCP 10.0.0.3\nshop/web tcp:80/TCP 10.0.0.3", ""},
		"Consul's health": {"consul", `[{"Node": {"Address": "10.0.0.3"}, "Service": {"Service": "web", "Address": "", "Port": 80}, "Checks": [{"CheckID": "serfHealth", "Status": "passing"}]}]`,
			"shop/web tcp:80/TCP 10.0.0.3", ""},
		"Consul, with and without a check": {"consul", `{"services": [{"name": "web", "port": 80, "address": "10.0.0.1"},
			{"name": "web", "port": 81, "address": "10.0.0.2", "check": {"http": "http://10.0.0.2:81/", "interval": "1s"}}]}`,
			"shop/web http:80/TCP http(/ 1s) 10.0.0.1 10.0.0.2,http:81", "now get the check of line 2"},
		"Consul's health, critical": {"consul", `[{"Node": {"Address": "10.0.0.3"}, "Service": {"Service": "web", "Port": 80}, "Checks": [{"Status": "critical"}]}]`,
			"shop/web tcp:80/TCP 10.0.0.3", "are critical"},
		"Prometheus": {"prometheus", "- targets: ['10.0.0.1:9100', '10.0.0.2:9101', '[2001:db8::1]:9100']\n  labels: {job: node, zone: a, env: prod}\n- targets: [10.0.0.3]\n",
			"shop/node http:9100/TCP 10.0.0.1,a 10.0.0.2,http:9101,a 2001:db8::1,a\nshop/other http:80/TCP 10.0.0.3", "are left out"},
		"Endpoints": {"endpoints", `{"apiVersion": "v1", "kind": "List", "items": [{"kind": "Endpoints", "metadata": {"name": "web", "namespace": "front"},
			"subsets": [{"addresses": [{"ip": "10.0.0.1", "nodeName": "n"}], "notReadyAddresses": [{"ip": "10.0.0.2"}], "ports": [{"name": "http", "port": 80, "protocol": "TCP"}, {"name": "dns", "port": 53, "protocol": "UDP"}]}]}]}`,
			"front/web http:80/TCP dns:53/UDP 10.0.0.1", "not ready are left out"},
		"EndpointSlices": {"endpoints", "kind: EndpointSlice\nmetadata: {name: web-x, namespace: front, labels: {kubernetes.io/service-name: web}}\nports: [{name: '', port: 80, protocol: TCP}]\nendpoints:\n- {addresses: [10.0.0.1], zone: a, conditions: {ready: true}}\n- {addresses: [10.0.0.2], conditions: {ready: false}}\n---\nkind: Service\nmetadata: {name: web}\n",
			"front/web :80/TCP 10.0.0.1,a", "not ready are left out"},
	} {
		t.Run(name, func(t *testing.T) {
			out, notes, err := Convert(tt.tool, []byte(tt.data), Options{Namespace: "shop", Name: "other", Address: netip.MustParseAddr("10.0.0.9")})
			if err != nil {
				t.Fatal(err)
			}
			if got := lines(t, out); got != tt.want {
				t.Errorf("got\n%s\nexpected\n%s", got, tt.want)
			}
			if output := strings.Join(notes.Texts, "\n"); !strings.Contains(output, tt.note) || tt.note == "" && output != "" {
				t.Errorf("notes %q, expected %q", output, tt.note)
			}
		})
	}
}

func TestWhatCannotBeConvertedIsNamed(t *testing.T) {
	for _, tt := range []struct{ tool, data, want string }{
		{"consul", `{"service": {"name": "web", "port": 80}}`, "with --address"},
		{"consul", `{"service": {"name": "web", "port": 80, "address": "web.example:80"}}`, `expected an IP address or a host name, found "web.example:80"`},
		{"consul", `{"service": {"name": "web", "port": 99999, "address": "10.0.0.1"}}`, "expected a port from 1 to 65535"},
		{"consul", `service { name = `, "in JSON or HCL"},
		{"consul", `{"service": {"name": "web", "port": "http", "address": "10.0.0.1"}}`, `a port from 1 to 65535, found "http"`},
		{"consul", "\xff\xfe{\x00", "line 1: unexpected end of JSON input"},
		{"consul", `{"datacenter": "dc1"}`, "no service was found"},
		{"prometheus", "- targets: ['10.0.0.1:9100']\n", "--name"},
		{"prometheus", "- targets: ['node/1:9100']\n  labels: {job: node}\n", `found "node/1:9100"`},
		{"prometheus", "scrape_configs: []\n", "expected a file_sd file"},
		{"endpoints", "kind: Deployment\nmetadata: {name: web}\n", `Deployment "web" is left out`},
		{"endpoints", "kind: EndpointSlice\nmetadata: {name: web}\n", "kubernetes.io/service-name"},
		{"consul", `{"services": [{"name": "a_b", "address": "10.0.0.1"}, {"name": "a.b", "address": "10.0.0.2"}]}`, "would both be called shop/a-b"},
		{"consul", "{\"service\": {\"name\": \"web\"}}\n{\"service\": {\n\"name\" \"db\"}}", "line 3"},
		{"consul", `{"service": {"name": "web", "port": 80.5, "address": "10.0.0.1"}}`, `found "80.5"`},
		{"consul", "a = " + strings.Repeat("[", 1<<15), "levels deep"},
		{"prometheus", strings.Repeat("[", 1<<15), "levels deep"},
		{"prometheus", "- &a {targets: *a}\n", "inside its own anchor"},
		{"endpoints", "kind: Endpoints\nkind: Endpoints\n", "separate YAML documents"},
		{"prometheus", "- labels:\n\tjob: a\n", `line 2: not valid YAML: found character that cannot start any token; the line is "\tjob: a"`},
		{"consul", "```json\n{}\n```\n", "1:1: illegal char"},
		{"nomad", "", "expected one of consul, prometheus, endpoints"},
	} {
		_, notes, err := Convert(tt.tool, []byte(tt.data), Options{Namespace: "shop"})
		if err == nil || !strings.Contains(err.Error()+strings.Join(notes.Texts, "\n"), tt.want) {
			t.Errorf("%.200s: expected %s, found %v", tt.data, tt.want, err)
		}
	}
}

func TestAHeadlessServiceStaysOne(t *testing.T) {
	for _, manifest := range []string{
		"kind: Endpoints\nmetadata: {name: db, namespace: shop, labels: {service.kubernetes.io/headless: ''}}\nsubsets: [{addresses: [{ip: 10.0.0.1, hostname: db-0}], ports: [{port: 5432}]}]\n",
		"kind: EndpointSlice\nmetadata: {name: db-x, namespace: shop, labels: {kubernetes.io/service-name: db, service.kubernetes.io/headless: ''}}\nendpoints: [{addresses: [10.0.0.1], hostname: db-0}]\nports: [{port: 5432}]\n",
	} {
		out, _, err := Convert("endpoints", []byte(manifest), Options{})
		if err != nil {
			t.Fatal(err)
		}
		if s, err := file.Parse(out, "c"); err != nil || !s.Sets[0].Headless || s.Sets[0].Endpoints[0].Hostname != "db-0" {
			t.Errorf("found %v\n%s", err, out)
		}
	}
}

// Whatever is converted is a valid services file, or an error.
func FuzzConvert(f *testing.F) {
	f.Add(uint8(0), []byte(`{"service": {"name": "web", "port": 80, "check": {"http": "http://:99999/ x", "interval": "-1s"}}}`))
	f.Add(uint8(0), []byte("service { name = \"a\" port = 1 }"))
	f.Add(uint8(1), []byte("- targets: ['10.0.0.1:9100', '10.0.0.1:9100']\n"))
	f.Add(uint8(2), []byte("kind: Endpoints\nmetadata: {name: a}\nsubsets: [{addresses: [{ip: x}], ports: [{port: 0}]}]\n"))
	f.Fuzz(func(t *testing.T, tool uint8, data []byte) {
		o := Options{Namespace: "shop", Name: "a", Address: netip.MustParseAddr("10.0.0.9")}
		out, _, err := Convert(Tools()[int(tool)%len(Tools())], data, o)
		if err == nil {
			if _, err := file.Parse(out, "c"); err != nil {
				t.Errorf("%v\n%s", err, out)
			}
		}
	})
}
