package acme

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/federator/federator/ingress"
	"github.com/federator/federator/ingress/zonerecords"
)

const zone = "app.example"

// message returns an update as a server receives it. A line is "add", "delete", "clear" or "erase", and a record.
func message(t testing.TB, lines ...string) []byte {
	m := new(dns.Msg).SetUpdate(zone + ".")
	for _, line := range lines {
		verb, text, _ := strings.Cut(line, " ")
		record, err := dns.NewRR("$ORIGIN " + zone + ".\n" + text)
		if err != nil {
			t.Fatal(err)
		}
		add := map[string]func([]dns.RR){"add": m.Insert, "delete": m.Remove, "clear": m.RemoveRRset, "erase": m.RemoveName, "needs": m.Used}
		add[verb]([]dns.RR{record})
	}
	wire, err := m.Pack()
	if err != nil {
		t.Fatal(err)
	}
	return wire
}

func TestOnlyChallengesCanBeUpdated(t *testing.T) {
	const www = " _acme-challenge.www TXT "
	held := []zonerecords.Challenge{{Host: "www", Value: "old"}, {Host: "api", Value: "old"}}
	for lines, want := range map[string]string{
		"add" + www + "a":                          "www=old api=old www=a",
		"add" + www + "old":                        "api=old www=old",
		"add _ACME-challenge.WWW TXT aB":           "www=old api=old www=aB",
		"add _acme-challenge TXT a":                "www=old api=old =a",
		"delete" + www + "old":                     "api=old",
		"delete" + www + "other":                   "www=old api=old",
		"clear" + www + "x|add" + www + "a":        "api=old www=a",
		"erase" + www + "x":                        "api=old",
		"add" + www + "a|add www A 203.0.113.1":    "REFUSED",
		"add www TXT a":                            "REFUSED",
		"erase www TXT a":                          "REFUSED",
		"add x._acme-challenge TXT a":              "REFUSED",
		"add _acme-challenge.* TXT a":              "REFUSED",
		"add _acme-challenge.www CNAME a.":         "REFUSED",
		"add _acme-challenge.www NS a.":            "REFUSED",
		"add" + www + `"v=spf1 -all"`:              "REFUSED",
		"add" + www + `""`:                         "REFUSED",
		"add" + www + strings.Repeat("a", 65):      "REFUSED",
		"add _acme-challenge.myapp.example. TXT a": "NOTZONE",
		"needs" + www + "a":                        "NOTIMP",
	} {
		var m dns.Msg
		if err := m.Unpack(message(t, strings.Split(lines, "|")...)); err != nil {
			t.Fatal(err)
		}
		edits, err := readUpdate(&m, zone)
		var got []string
		for _, c := range applyEdits(held, edits, time.Now()) {
			got = append(got, c.Host+"="+c.Value)
		}
		if err != nil {
			got = []string{dns.RcodeToString[rcodeOf(err)]}
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s: expected %s, found %v and %v", lines, want, got, err)
		}
	}
}

func TestTheOldestValuesGiveWay(t *testing.T) {
	var values []zonerecords.Challenge
	add := func(host string, i int) {
		values = applyEdits(values, []edit{{Challenge: zonerecords.Challenge{Host: host, Value: fmt.Sprint(i)}}}, time.Now())
	}
	add("api", 0)
	for i := range 20 {
		add("www", i)
	}
	if len(values) != 1+maxPerHost || values[0].Host != "api" || values[1].Value != "12" {
		t.Errorf("found %v", values)
	}
	for i := range 300 {
		add(fmt.Sprint("h", i), i)
	}
	if len(values) != zonerecords.MaxChallenges || values[len(values)-1].Value != "299" {
		t.Errorf("found %d values, ending with %v", len(values), values[len(values)-1])
	}
}

// cert-manager publishes a value once, and an order can wait for days, for example until the zone is delegated.
func TestAChallengeOutlivesAStalledOrder(t *testing.T) {
	now := time.Now()
	values := applyEdits(nil, []edit{{Challenge: zonerecords.Challenge{Host: "www", Value: "a"}}}, now)
	if authorizationEnds := now.Add(7 * 24 * time.Hour); values[0].Expires.Before(authorizationEnds) {
		t.Errorf("the value expires after %s", values[0].Expires.Sub(now))
	}
}

func TestAGatewayAsksForTheNamesOfItsListenersAndRoutes(t *testing.T) {
	listeners := []*ingress.Listener{{Hostname: "*.a.app.example"}, {Hosts: []*ingress.Host{{Name: "b.app.example"}}}}
	gateway := &ingress.Gateway{Cluster: "west", Ports: []*ingress.Port{{Listeners: listeners}}, AwaitedHosts: []string{"c.app.example"}}
	gateway.Name.Namespace = "shop"
	s := New(Config{Gateways: func() []*ingress.Gateway { return []*ingress.Gateway{gateway} }})
	for _, key := range []string{"k.shop.west", "k.bank.west", "k.shop.east"} {
		for _, host := range []string{"*.a", "b", "c", "x.a", "d"} {
			want := key == "k.shop.west" && slices.Contains([]string{"*.a", "b", "c"}, host)
			if s.asksFor(zonerecords.ParseKeyName(key), host+"."+zone) != want {
				t.Errorf("%s and %s: expected %v", key, host, want)
			}
		}
	}
}

func FuzzUpdate(f *testing.F) {
	f.Add(message(f, "clear _acme-challenge.www TXT a", "add _acme-challenge.www TXT a", "delete _acme-challenge TXT b"))
	f.Fuzz(func(t *testing.T, wire []byte) {
		var m dns.Msg
		if m.Unpack(wire) != nil || len(m.Question) != 1 {
			return
		}
		edits, _ := readUpdate(&m, zone)
		for _, c := range applyEdits(nil, edits, time.Now()) {
			if c.Validate() != nil || !strings.HasPrefix(c.Name(), zonerecords.ChallengeLabel) {
				t.Errorf("stored %+v", c)
			}
		}
	})
}
