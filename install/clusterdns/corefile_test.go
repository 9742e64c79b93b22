package clusterdns

import (
	"errors"
	"net/netip"
	"reflect"
	"strings"
	"testing"
)

const kubeadmCorefile = `.:53 {
    errors
    health {
       lameduck 5s
    }
    ready
    kubernetes cluster.local in-addr.arpa ip6.arpa {
       pods insecure
       fallthrough in-addr.arpa ip6.arpa
       ttl 30
    }
    prometheus :9153
    forward . /etc/resolv.conf {
       max_concurrent 1000
    }
    cache 30
    loop
    reload
    loadbalance
}
`

// aksCorefile is a Corefile that imports plugins from a second ConfigMap.
const aksCorefile = `.:53 {
    errors
    ready
    import custom/*.override
    template ANY ANY internal.cloudapp.net {
      match "^(?:[^.]+\.){4,}internal\.cloudapp\.net\.$"
      rcode NXDOMAIN
      fallthrough
    }
    reload
}
import custom/*.server
`

func stub(to ...string) Stub {
	s := Stub{Zone: "clusterset.local"}
	for _, t := range to {
		s.To = append(s.To, netip.MustParseAddr(t))
	}
	return s
}

// AddToCorefile appends a block that forwards clusterset.local. Adding it again changes nothing, adding other addresses replaces it in
// place, and Remove restores the original text.
func TestStubIsAddedOnceAndItsRemovalRestoresEveryByte(t *testing.T) {
	for name, text := range map[string]string{
		"kubeadm":                    kubeadmCorefile,
		"aks":                        aksCorefile,
		"nothing":                    "",
		"no final newline":           strings.TrimSuffix(kubeadmCorefile, "\n"),
		"two blank lines":            kubeadmCorefile + "\n\n",
		"carriage returns":           strings.ReplaceAll(kubeadmCorefile, "\n", "\r\n"),
		"a comment at the end":       kubeadmCorefile + "# mine",
		"an environment variable":    ".:{$PORT} {\n  errors\n}\n",
		"keys on lines of their own": "a.example:53,\nb.example {\n errors\n}",
		"quotes":                     "example.org {\n template IN A {\n  answer \"{{ .Name }} 60 IN A 1.2.3.4 # {\"\n }\n}\n",
	} {
		added, err := AddToCorefile(text, stub("10.96.0.23"))
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		if !strings.Contains(added, "\nclusterset.local:53 {\n    errors\n"+staleCache+"    forward . 10.96.0.23\n}\n# END federator.dev\n") {
			t.Errorf("%s: expected the forwarding block, found\n%s", name, added)
		}
		if again, err := AddToCorefile(added, stub("10.96.0.23")); err != nil || again != added {
			t.Errorf("%s: expected a second Add to change nothing: %v\n%s", name, err, again)
		}

		// The user appends a block of their own, and then the addresses change.
		moved, err := AddToCorefile(added+"later.example {\n}\n", stub("10.96.0.24", "fd00::24"))
		if err != nil || strings.Contains(moved, "10.96.0.23") || !strings.Contains(moved, "forward . 10.96.0.24 fd00::24\n") ||
			!strings.HasSuffix(moved, "# END federator.dev\nlater.example {\n}\n") {
			t.Errorf("%s: expected the new address where the old one was: %v\n%s", name, err, moved)
		}

		// RemoveFromCorefile gives the original text, whether or not the block is there.
		for _, with := range []string{added, text} {
			if back, err := RemoveFromCorefile(with); err != nil || back != text {
				t.Errorf("%s: removed: %v\n%q\nexpected\n%q", name, err, back, text)
			}
		}
	}
}

func TestEditRefusesZoneThatIsAlreadyServed(t *testing.T) {
	for name, text := range map[string]string{
		"a block":                 "clusterset.local:53 {\n forward . 1.1.1.1\n}\n",
		"a block with others":     kubeadmCorefile + "example.org, dns://ClusterSet.local. {\n errors\n}\n",
		"a zone below it":         "svc.clusterset.local {\n errors\n}\n",
		"the plugin multicluster": strings.Replace(kubeadmCorefile, "prometheus", "multicluster clusterset.local\n    prometheus", 1),
		"a forward in a block":    strings.Replace(kubeadmCorefile, "prometheus", "forward clusterset.local. 1.1.1.1\n    prometheus", 1),
		"a snippet":               "(mine) {\n forward clusterset.local 1.1.1.1\n}\n" + kubeadmCorefile,
	} {
		if added, err := AddToCorefile(text, stub("10.96.0.23")); !errors.Is(err, ErrTaken) {
			t.Errorf("%s: expected a refusal, found %v\n%s", name, err, added)
		}
		if Taken(text, "clusterset.local") == nil {
			t.Errorf("%s: expected Taken to report the zone", name)
		}
	}
	if err := Taken(kubeadmCorefile, "clusterset.local"); err != nil {
		t.Error(err)
	}
}

func TestEditRefusesMalformedFile(t *testing.T) {
	withStub, err := AddToCorefile(kubeadmCorefile, stub("10.96.0.23"))
	if err != nil {
		t.Fatal(err)
	}
	for name, text := range map[string]string{
		"a block that does not end":  strings.TrimSuffix(kubeadmCorefile, "}\n"),
		"a brace too many":           kubeadmCorefile + "}\n",
		"no braces":                  "example.org\nerrors\n",
		"a quote that does not end":  "example.org {\n log \"x\n}\n",
		"nothing before the brace":   "{\n errors\n}\n",
		"words after the brace":      "example.org { errors\n}\n",
		"words after the last brace": "example.org {\n errors\n} more\n",
		"an import of nothing":       "import\n",
		"bytes that are no text":     "example.org {\n \x00\n}\n",
		"no end marker":              strings.Replace(withStub, end+"\n", "", 1),
		"no begin marker":            strings.Replace(withStub, begin+"\n", "", 1),
		"two marked blocks":          withStub + withStub,
		"swapped markers":            end + "\n" + begin + "\n",
	} {
		if added, err := AddToCorefile(text, stub("10.96.0.24")); err == nil {
			t.Errorf("%s: expected a refusal, found\n%s", name, added)
		}
	}

	// A valid file is not edited either if the stub is invalid.
	for name, s := range map[string]Stub{
		"no zone":           {To: stub("1.1.1.1").To},
		"no server":         {Zone: "clusterset.local"},
		"a block as a zone": {Zone: "x {", To: stub("1.1.1.1").To},
	} {
		if added, err := AddToCorefile(kubeadmCorefile, s); err == nil {
			t.Errorf("%s: expected a refusal, found\n%s", name, added)
		}
	}
}

// aksCorefile has one server block, followed by an import. The block's fourth directive is a template on line 5. Parse appends the
// words of its nested block to its arguments.
func TestParse(t *testing.T) {
	f, err := ParseCorefile(aksCorefile)
	if err != nil {
		t.Fatal(err)
	}
	if got := f.IncludesServers(); got != "custom/*.server" {
		t.Errorf("import: got %q, want custom/*.server", got)
	}
	if !f.Reloads() {
		t.Error("the reload plugin was not found")
	}
	if len(f.Blocks) != 1 || !reflect.DeepEqual(f.Blocks[0].Keys, []string{".:53"}) {
		t.Fatalf("expected one block for .:53, found %+v", f.Blocks)
	}
	want := Directive{
		Name: "template",
		Args: []string{
			"ANY",
			"ANY",
			"internal.cloudapp.net",
			"match",
			`^(?:[^.]+\.){4,}internal\.cloudapp\.net\.$`,
			"rcode",
			"NXDOMAIN",
			"fallthrough",
		},
		Line: 5,
	}
	if found := f.Blocks[0].Directives[3]; !reflect.DeepEqual(found, want) {
		t.Errorf("expected %+v, found %+v", want, found)
	}
	// zoneOf drops the scheme, the port and the final dot, so the root zone is "".
	for key, zone := range map[string]string{
		".:53":                    "",
		"dns://Example.org.:1053": "example.org",
		"10.0.0.0/8":              "10.0.0.0/8",
		"example.org":             "example.org",
	} {
		if found := zoneOf(key); found != zone {
			t.Errorf("%s: expected %q, found %q", key, zone, found)
		}
	}
}

// Clients send their queries to the port of the root zone's block, so the forwarding block must use the same one. The table
// maps a Corefile to that port.
func TestStubUsesThePortOfTheRootZone(t *testing.T) {
	for text, want := range map[string]string{
		kubeadmCorefile:                "53",
		aksCorefile:                    "53",
		"":                             "53",
		". {\n errors\n}\n":            "53",
		"dns://.:1053 {\n errors\n}\n": "1053",
		".:{$PORT} {\n errors\n}\n":    "{$PORT}",
		"example.org:99 {\n errors\n}\nexample.com, .:5353 {\n errors\n}\n": "5353",
	} {
		f, err := ParseCorefile(text)
		if err != nil || f.Port() != want {
			t.Errorf("%q: expected %s, found %s, %v", text, want, f.Port(), err)
			continue
		}
		s := stub("10.96.0.23")
		s.Port = f.Port()
		added, err := AddToCorefile(text, s)
		if err != nil || !strings.Contains(added, "\nclusterset.local:"+want+" {\n") {
			t.Errorf("%q: expected a forwarding block at the same port, found %v\n%s", text, err, added)
		}
		if again, err := AddToCorefile(added, s); err != nil || again != added {
			t.Errorf("%q: expected a second Add to change nothing: %v\n%s", text, err, again)
		}
	}
	s := stub("10.96.0.23")
	s.Port = "53 {"
	if s.validate() == nil {
		t.Error("expected an invalid port to be refused")
	}
}

func TestDiffShowsBlockWithContext(t *testing.T) {
	original := kubeadmCorefile + "example.org {\n    errors\n}\n"
	added, err := AddToCorefile(original, stub("10.96.0.23"))
	if err != nil {
		t.Fatal(err)
	}
	want := `  example.org {
      errors
  }
+ # BEGIN federator.dev
+ clusterset.local:53 {
+     errors
+     cache 1 {
+         denial 9984 1 0
+         serve_stale 1h verify
+         servfail 0
+     }
+     forward . 10.96.0.23
+ }
+ # END federator.dev
`
	if found := Diff(original, added); found != want {
		t.Errorf("expected the added block after three lines of context, found\n%s", found)
	}
	if found := Diff(added, original); !strings.Contains(found, "- clusterset.local:53 {\n") ||
		strings.Contains(found, "+ ") {
		t.Errorf("expected only removed lines, found\n%s", found)
	}
	if found := Diff(added, added); found != "" {
		t.Errorf("expected no difference between equal texts, found\n%s", found)
	}
}

// For any text that Add accepts, it adds exactly one block, is idempotent, and is undone by Remove.
func FuzzCorefile(f *testing.F) {
	for _, seed := range []string{
		kubeadmCorefile,
		aksCorefile,
		"",
		begin + "\n" + end + "\n",
		begin + addedNewline + "\n" + end,
		"a,\nb {\n x {\n y\n }\n}",
		"\"a\" {\n}\n",
	} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		s := stub("10.96.0.23")
		added, err := AddToCorefile(text, s)
		if err != nil {
			return
		}
		original, err := RemoveFromCorefile(text)
		if err != nil {
			t.Fatalf("it was added and cannot be removed: %v", err)
		}
		if back, err := RemoveFromCorefile(added); err != nil || back != original {
			t.Fatalf("removed: %v\n%q\nexpected\n%q", err, back, original)
		}
		if again, err := AddToCorefile(added, s); err != nil || again != added {
			t.Fatalf("expected a second Add to change nothing: %v\n%q\nexpected\n%q", err, again, added)
		}
		before, errBefore := ParseCorefile(original)
		after, errAfter := ParseCorefile(added)
		if errBefore != nil || errAfter != nil || len(after.Blocks) != len(before.Blocks)+1 || len(after.Imports) != len(before.Imports) {
			t.Fatalf("expected one block more: %v, %v\n%q\n%q", errBefore, errAfter, original, added)
		}
		if !strings.Contains(Diff(original, added), "+ clusterset.local:53 {\n") {
			t.Fatalf("the diff does not show it:\n%s", Diff(original, added))
		}
	})
}
