package external

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"sigs.k8s.io/yaml"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/source/hostnames/lookup"
)

func object(t testing.TB, name, spec string) *Object {
	data, err := yaml.YAMLToJSON([]byte(spec))
	if err != nil {
		t.Fatal(err)
	}
	return decode(traffic.Origin{Kind: Kind, Namespace: "shop", Name: name}, data)
}

func TestMistakesNameTheirField(t *testing.T) {
	const https, host = "ports: [{port: 443, protocol: TLS}]", "hosts: [a.example]"
	for spec, want := range map[string]string{
		https:                                                                      "hosts: expected 1 to 16",
		"hosts: [A.example], " + https:                                             "hosts[0]: expected a full host name in lower case",
		"hosts: [db], " + https:                                                    "hosts[0]: expected a full host name",
		"hosts: [192.0.2.1], " + https:                                             "hosts[0]: expected a full host name",
		"hosts: ['*.com'], " + https:                                               "hosts[0]: expected a full host name",
		"hosts: [a.example, a.example], " + https:                                  "hosts[1]: a.example is given twice",
		"hosts: [web.bank.svc.cluster.local], " + https:                            "is not outside the federation",
		"hosts: ['*.clusterset.local'], " + https:                                  "is not outside the federation",
		"hosts: [web.bank.svc.mesh.example], " + https:                             "is in the federation's zone",
		"hosts: ['*.a.example'], ports: [{port: 80, protocol: HTTP}]":              "a wildcard requires",
		"hosts: ['*.a.example'], ports: [{port: 80, protocol: TCP}]":               "a wildcard requires",
		host + ", ports: [{port: 65616, protocol: TCP}]":                           "ports[0].port: expected a number",
		host + ", ports: [{port: 443, protocol: HTTPS}]":                           "use TLS for a program that speaks HTTPS",
		host + ", ports: [{port: 1, protocol: TCP}, {port: 1, protocol: TLS}]":     "ports[1].port: 1 is given twice",
		host + ", ports: [{port: 1, protocol: TCP, tls: {}}]":                      "ports[0].tls: requires the protocol HTTP",
		host + ", ports: [{port: 1, protocol: HTTP, tls: {caCertificates: text}}]": "caCertificates: expected certificates in PEM",
		host + ", networks: [192.0.2.1/24], " + https:                              "networks[0]: 192.0.2.1/24 has host bits",
		host + ", timeouts: {connect: 0s}, " + https:                               "timeouts.connect: expected a duration",
		host + ", retry: {attempts: 11}, " + https:                                 "retry.attempts",
		host + ", later: true, " + https:                                           `unknown field "later"`,
	} {
		_, statuses := Combine([]*Object{object(t, "a", "{"+spec+"}")}, "mesh.example")
		if got := statuses[0].Acceptance; got.Reason != traffic.UnsupportedValue || !strings.Contains(got.Message, want) {
			t.Errorf("%s: got %v, want %q", spec, got, want)
		}
	}
}

func TestARefusedObjectAffectsOnlyItselfAndSendsNoPlaintext(t *testing.T) {
	services, statuses := Combine([]*Object{
		object(t, "broken", "{hosts: [a.example, b.example], ports: [{port: 80, protocol: HTTP, tls: {}}], retry: {attempts: 99}}"),
		object(t, "first", "{hosts: [a.example], ports: [{port: 80, protocol: HTTP}]}"),
		object(t, "second", "{hosts: [a.example], ports: [{port: 80, protocol: TCP}]}"),
		object(t, "first", "{hosts: [c.example], ports: [{port: 80, protocol: TCP}]}"),
		object(t, "secure", "{hosts: [a.example], ports: [{port: 80, protocol: TLS}], retry: {codes: [503]}}"),
	}, "clusterset.local")
	var got []string
	for _, s := range statuses {
		got = append(got, fmt.Sprint(s.Acceptance.Reason, len(s.Warnings)))
	}
	for _, s := range services {
		got = append(got, fmt.Sprint(s.Name, s.Hosts, s.Refusal != ""))
	}
	const want = "UnsupportedValue0, Accepted0, Conflicted0, Conflicted0, Accepted1, " +
		"first[a.example] false, secure[a.example] false, broken[b.example] true"
	if strings.Join(got, ", ") != want {
		t.Errorf("got %s, want %s", strings.Join(got, ", "), want)
	}
}

func TestTheNewestObjectOverTheLimitIsRefused(t *testing.T) {
	var objects []*Object
	for i := range MaxTargets + 1 {
		objects = append(objects, object(t, fmt.Sprint("s", i), fmt.Sprintf("{hosts: [h%d.example], ports: [{port: 443, protocol: TLS}]}", i)))
	}
	services, statuses := Combine(objects, "clusterset.local")
	if len(services) != MaxTargets || !strings.Contains(statuses[MaxTargets].Acceptance.Message, "more than 256") {
		t.Errorf("got %d services, and %v", len(services), statuses[MaxTargets])
	}
}

func TestAnAddressOutlastsItsAnswerAndAFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		resolve := func(context.Context, string) lookup.Answer {
			if minutes := time.Since(start) / time.Minute; minutes < 2 {
				return lookup.Answer{Addresses: []netip.Addr{netip.AddrFrom4([4]byte{192, 0, 2, byte(1 + minutes)})}, TTL: time.Minute}
			}
			return lookup.Answer{Err: errors.New("no server answers")}
		}
		d := NewDirectory(catalog.New("west", "west"), "clusterset.local", resolve, slog.New(slog.DiscardHandler))
		ctx, stop := context.WithCancel(t.Context())
		var running sync.WaitGroup
		defer running.Wait()
		defer stop()
		running.Go(func() { _ = d.Run(ctx) })
		d.SetClusterObjects([]*Object{object(t, "db", "{hosts: [db.example], ports: [{port: 5432, protocol: TCP}]}")})
		for _, step := range []struct {
			after time.Duration
			want  string
		}{
			{time.Second, "[shop] [192.0.2.1/32] 0"},
			{time.Minute, "[shop] [192.0.2.1/32 192.0.2.2/32] 0"},
			{5 * time.Minute, "[] [192.0.2.1/32 192.0.2.2/32] 1"},
			{time.Hour, "[shop] [192.0.2.2/32] 1"},
		} {
			time.Sleep(step.after)
			if got := fmt.Sprint(d.Take(), d.Services("shop")[0].Addresses(), len(d.Unresolved())); got != step.want {
				t.Errorf("after %s: got %s, want %s", time.Since(start), got, step.want)
			}
		}
		if d.Services("bank") != nil {
			t.Error("another namespace has the service")
		}
	})
}
