package catalog

import "testing"

// The merged service has the port http, 80/TCP. A cluster exposes it if it has a port 80/TCP, under any name.
func TestEndpointSetExposes(t *testing.T) {
	http, web := Port{Name: "http", Protocol: TCP, Number: 80}, Port{Name: "web", Protocol: TCP, Number: 80}
	const notExposed = "-"
	unnamed := Port{Protocol: TCP, Number: 80}
	for name, c := range map[string]struct {
		has  []Port
		want string // the cluster's name for the port, or notExposed
	}{
		"the same port":                     {[]Port{{Name: "x", Protocol: TCP, Number: 81}, http}, "http"},
		"under another name":                {[]Port{web}, "web"},
		"without a name":                    {[]Port{unnamed}, ""},
		"under its name, after another one": {[]Port{web, http}, "http"},
		"the first of other names":          {[]Port{web, unnamed}, "web"},
		"the name with another number":      {[]Port{{Name: "http", Protocol: TCP, Number: 8080}}, notExposed},
		"the name with another protocol":    {[]Port{{Name: "http", Protocol: UDP, Number: 80}}, notExposed},
		"other ports":                       {[]Port{{Name: "dns", Protocol: UDP, Number: 53}}, notExposed},
		"no ports":                          {nil, notExposed},
	} {
		set := EndpointSet{Ports: c.has}
		if got, ok := set.Exposes(http); ok != (c.want != notExposed) || ok && got.Name != c.want {
			t.Errorf("%s: found %+v, %v, expected %q", name, got, ok, c.want)
		}
	}
}
