package clusterdns

import (
	"errors"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	"github.com/federator/federator/test/support/manual"
)

const zone = "clusterset.local"

func ruleTo(address string) Stub {
	return Stub{Zone: zone, To: []netip.Addr{netip.MustParseAddr(address)}}
}

// applied returns the configuration after an edit.
func applied(t *testing.T, e *Edit, err error) *AddOn {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
	return &AddOn{Kind: e.Kind, Text: e.After, Zone: e.zone}
}

func TestAddOnAddsReplacesAndRemovesOnlyItsOwnRule(t *testing.T) {
	for name, before := range map[string]*AddOn{
		"kube-dns":                 {Kind: KubeDNS()},
		"kube-dns with a domain":   {Kind: KubeDNS(), Text: "{\n  \"corp.example\": [\n    \"10.0.0.2\"\n  ]\n}\n"},
		"OpenShift":                {Kind: OpenShift()},
		"OpenShift with a server":  {Kind: OpenShift(), Text: "- forwardPlugin:\n    policy: Random\n    upstreams:\n    - 10.0.0.2\n  name: corp\n  zones:\n  - corp.example\n"},
		"RKE2":                     {Kind: RKE2()},
		"RKE2 with values":         {Kind: RKE2(), Text: "# Ours.\nreplicaCount: 3 # at least\nnodelocal:\n  enabled: true\n"},
		"RKE2 with an extraConfig": {Kind: RKE2(), Text: "extraConfig:\n  import:\n    parameters: /etc/more/*.conf\n"},
	} {
		t.Run(name, func(t *testing.T) {
			current := before
			for _, address := range []string{"10.96.0.9", "fd00::9"} {
				edit, err := current.Add(ruleTo(address))
				current = applied(t, edit, err)
				if servers, found, err := current.Servers(zone); !found || !slices.Equal(servers, []string{address}) {
					t.Fatalf("got the servers %q, %v in\n%s", servers, err, current.Text)
				}
				if again, err := current.Add(ruleTo(address)); err != nil || again.After != current.Text {
					t.Errorf("the second time: %+v, %v", again, err)
				}
			}
			edit, err := current.Remove()
			if after := applied(t, edit, err); after.Text != before.Text || after.Zone != "" {
				t.Errorf("after the removal: got %q, want %q", after.Text, before.Text)
			}

			foreign := &AddOn{Kind: current.Kind, Text: current.Text}
			if _, err := foreign.Add(ruleTo("10.96.0.9")); !errors.Is(err, ErrTaken) {
				t.Errorf("replacing the rule of a user: %v", err)
			}
			if edit, err := foreign.Remove(); err != nil || edit.After != foreign.Text {
				t.Errorf("removing the rule of a user: %+v, %v", edit, err)
			}
		})
	}
}

func TestAddOnRefusesWhatItCannotParse(t *testing.T) {
	for _, a := range []*AddOn{
		{Kind: KubeDNS(), Text: `{"corp.example": "10.0.0.2"}`},
		{Kind: RKE2(), Text: "a: [\n"},
		{Kind: RKE2(), Text: "- a\n"},
		{Kind: RKE2(), Text: "a: 1\n---\nb: 2\n"},
		{Kind: RKE2(), Text: "extraConfig: [a]\n"},
	} {
		if _, err := a.Add(ruleTo("10.96.0.9")); err == nil || !strings.Contains(err.Error(), a.Kind.String()) {
			t.Errorf("%q: got %v", a.Text, err)
		}
	}
}

// A mistake here would make the upgrade of RKE2's only DNS server fail.
func TestRKE2ValuesRenderToAValidConfigMap(t *testing.T) {
	for _, text := range []string{"", "# nothing yet\n", "extraConfig:\n", "{extraConfig: {}}"} {
		edit, err := (&AddOn{Kind: RKE2(), Text: text}).Add(ruleTo("10.96.0.9"))
		var values struct {
			ExtraConfig map[string]struct{ Parameters string }
		}
		if err := yaml.UnmarshalStrict([]byte(applied(t, edit, err).Text), &values); err != nil {
			t.Fatal(err)
		}
		manifest := "data:\n  Corefile: |-\n    " + zone + ":53 " + values.ExtraConfig[zone+":53"].Parameters + "\n    .:53 {\n    }\n"
		var rendered struct{ Data map[string]string }
		err = yaml.UnmarshalStrict([]byte(manifest), &rendered)
		if want := ruleTo("10.96.0.9").Block() + ".:53 {\n}"; err != nil || rendered.Data["Corefile"] != want {
			t.Errorf("from %q: got %q, %v, want %q", text, rendered.Data["Corefile"], err, want)
		}
	}
}

func FuzzAddOn(f *testing.F) {
	f.Add(`{"a.example": ["10.0.0.2"]}`)
	f.Add("- {name: a, zones: [a.example]}")
	f.Add("extraConfig: {clusterset.local: {}}")
	f.Fuzz(func(t *testing.T, text string) {
		for _, kind := range []*Kind{KubeDNS(), OpenShift(), RKE2()} {
			if edit, err := (&AddOn{Kind: kind, Text: text, Zone: zone}).Add(ruleTo("10.96.0.9")); err == nil {
				if _, found, err := applied(t, edit, nil).Servers(zone); !found {
					t.Errorf("%s has no rule in %q: %v", kind.Name, edit.After, err)
				}
			}
		}
	})
}

func TestAcceptsTimeoutsOnlyForAKnownVersion(t *testing.T) {
	for image, want := range map[string]bool{
		"registry.example/coredns/coredns:v1.14.4": false,
		"coredns:v1.14.5-eksbuild.1":               true,
		"coredns:1.15.0":                           true,
		"coredns:latest":                           false,
	} {
		if got := AcceptsTimeouts(image); got != want {
			t.Errorf("%s: got %t", image, got)
		}
	}
}

func TestBlockWithTimeoutsIsThatOfTheManual(t *testing.T) {
	stub := Stub{Zone: "clusterset.local", To: []netip.Addr{netip.MustParseAddr("10.96.0.23")}, HasTimeouts: true}
	added, err := AddToCorefile("", stub)
	if err != nil || !strings.Contains(manual.Section(t, "../../docs/clients/cluster-dns.md", "## CoreDNS"), added) {
		t.Errorf("docs/clients/cluster-dns.md lacks this block (%v):\n%s", err, added)
	}
}

func TestOldCoreDNSIsRecognizedByItsImage(t *testing.T) {
	for image, want := range map[string]string{
		"registry.example/coredns/coredns:v1.9.3":            "1.9.3",
		"registry.example/eks/coredns:v1.8.7-eksbuild.3":     "1.8.7",
		"registry.example/mirrored-coredns-coredns:1.9.1":    "1.9.1",
		"registry.example/coredns:v1.9.4-hotfix.20240704":    "",
		"registry.example/hardened-coredns:v1.10.1-build123": "",
		"registry.example/coredns@sha256:1234":               "",
		"registry.example/k8s-dns-kube-dns:1.2.3":            "",
	} {
		if got := OldCoreDNS(image); got != want {
			t.Errorf("%s: got %q, want %q", image, got, want)
		}
	}
}

func TestRejectionFindsTheLastFailureToLoad(t *testing.T) {
	const failed = "[ERROR] plugin/reload: Corefile changed but reload failed: starting with listener file descriptors: plugin/cache: Wrong argument count"
	const crashed = "plugin/cache: /etc/coredns/Corefile:5 - Error during parsing: Wrong argument count or unexpected line ending after 'verify'"
	for log, want := range map[string]string{
		"[INFO] Reloading complete\n" + failed + "\n":                    failed,
		failed + "\n[INFO] Reloading complete\n":                         "",
		crashed + "\n":                                                   crashed,
		"[ERROR] plugin/errors: 2 a.example. A: read udp: i/o timeout\n": "",
	} {
		if got := Rejection(log); got != want {
			t.Errorf("%q: got %q, want %q", log, got, want)
		}
	}
}
