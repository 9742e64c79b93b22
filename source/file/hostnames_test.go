package file

import (
	"fmt"
	"strings"
	"testing"
)

func TestAnEndpointMayBeAHostName(t *testing.T) {
	parse := func(endpoints string) (Services, error) {
		return Parse([]byte("services: [{name: shop/db, ports: [{name: sql, port: 5432}], endpoints: ["+endpoints+"]}]"), "c")
	}
	s, err := parse("{address: DB.Example., zone: a}, {address: 192.0.2.1}, {address: db.example, id: reader, ports: {sql: 5433}}")
	if err != nil {
		t.Fatal(err)
	}
	hosts := s.Sets[0].Hosts
	if len(s.Sets[0].Endpoints) != 1 || len(hosts) != 2 || hosts[0].ID != "db.example" || hosts[0].Zone != "a" || hosts[1].ID != "db.example/reader" {
		t.Errorf("got %+v", s.Sets[0])
	}
	var many []string
	for i := range 65 {
		many = append(many, fmt.Sprintf("{address: db-%d.example}", i))
	}
	for endpoints, want := range map[string]string{
		"{address: db.example}, {address: DB.example}":                "is given twice",
		`{address: "db.example:5432"}`:                                "without a scheme or a port",
		"{address: 10.1.0}":                                           "expected an IPv4 or IPv6 address, or a host name",
		"{address: db.example, id: " + strings.Repeat("i", 200) + "}": "expected at most 199",
		strings.Join(many, ","):                                       "more than 64 host names",
	} {
		if _, err := parse(endpoints); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.60s: got %v, want %q", endpoints, err, want)
		}
	}
}
