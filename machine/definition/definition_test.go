package definition

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/machine/lease"
	"github.com/federator/federator/test/support/must"
)

// describe returns the parts of a service that tests compare.
func describe(s Service) string {
	text := s.Key()
	for _, c := range s.Checks {
		switch {
		case c.TTL > 0:
			text += fmt.Sprintf("; ttl %v %s", c.TTL, c.File)
		case c.IsNetwork():
			text += fmt.Sprintf("; %s %v:%d%s%s tls=%v every %v", c.Asks(), c.Address, c.Number, c.Path, c.Service, c.Detail.TLS, c.Interval)
		default:
			text += fmt.Sprintf("; %q %v every %v", c.Command, c.ExitCodes, c.Interval)
		}
	}
	return strings.ReplaceAll(text, "invalid IP", "")
}

func TestFlagsDefineChecks(t *testing.T) {
	for check, want := range map[string]string{
		"":                               "; tcp :8080 tls=false every 2s",
		"none":                           "",
		"http:/healthz":                  "; http :8080/healthz tls=false every 2s",
		"http:admin/up?deep=a:b":         "; http :9090/up?deep=a:b tls=false every 2s",
		"https:444":                      "; http :444/ tls=true every 2s",
		"http://localhost:81/up":         "; http 127.0.0.1:81/up tls=false every 2s",
		"http://[::1]":                   "; http ::1:80/ tls=false every 2s",
		"tcp:admin":                      "; tcp :9090 tls=false every 2s",
		"grpc":                           "; grpc :8080 tls=false every 2s",
		"grpc:/shop.Checkout":            "; grpc :8080shop.Checkout tls=false every 2s",
		"command:test -f a:b, && exit 0": `; ["/bin/sh" "-c" "test -f a:b, && exit 0"] [0] every 2s`,
		"ttl:30s":                        "; ttl 30s ",
		"ttl:1m:/run/a:b":                "; ttl 1m0s /run/a:b",
	} {
		f := Flags{Service: "shop/checkout", Ports: []string{"dns=8053/udp", "http=8080", "admin=9090"}}
		if check != "" {
			f.Checks = []string{check}
		}
		s, err := f.Parse(Options{ProvidesTTLFile: true})
		if got := describe(s); err != nil || got != "shop/checkout on port 8053"+want {
			t.Errorf("--check %s: expected %q, found %q, %v", check, want, got, err)
		}
	}
}

func TestWrongFlagsAreExplained(t *testing.T) {
	for want, f := range map[string]Flags{
		"expected http:[PORT]/PATH":          {Checks: []string{"/healthz"}},
		`check port "healthz"`:               {Checks: []string{"http:healthz"}},
		"needs the file":                     {Checks: []string{"ttl:5s"}},
		"expected an absolute path":          {Checks: []string{"ttl:5s:alive"}},
		"expected a line for the shell":      {Checks: []string{"command: "}},
		"excludes other checks":              {Checks: []string{"none", "tcp"}},
		"one IP address of this machine":     {Checks: []string{"http://example.com/"}},
		"checks[0].interval: expected a dur": {Interval: "5"},
		"ports[0].port: expected a whole":    {Ports: []string{"http:80"}},
		"each needs a name":                  {Ports: []string{"80", "81"}},
		"has no TCP port":                    {Ports: []string{"53/udp"}, Checks: []string{"tcp"}},
		"without a port":                     {Address: "10.0.0.1:80"},
	} {
		f.Service = "shop/checkout"
		if f.Ports == nil {
			f.Ports = []string{"80"}
		}
		if _, err := f.Parse(Options{}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: expected %q, found %v", f, want, err)
		}
	}
}

const sample = `service: shop/db
address: 10.0.0.7
ports: [{name: sql, port: 5432}]
checks:
  - {command: [pg_isready, -p, 5432], exitCodes: [0, 1], interval: 5s}
  - https: {port: 8008, address: localhost, path: /primary, skipVerify: true}
  - {ttl: 10m, file: /run/db/backup}
---
- {service: shop/cache, ports: [{port: 6379}], checks: []}
`

func TestAFileIsReadHoweverItWasSaved(t *testing.T) {
	wide := []byte{0xff, 0xfe}
	for _, unit := range utf16.Encode([]rune(sample)) {
		wide = append(wide, byte(unit), byte(unit>>8))
	}
	const want = `shop/db at 10.0.0.7 on port 5432; ["pg_isready" "-p" "5432"] [0 1] every 5s; ` +
		"http 127.0.0.1:8008/primary tls=true every 2s; ttl 10m0s /run/db/backup|shop/cache on port 6379"
	for name, text := range map[string]string{
		"plain": sample, "UTF-16": string(wide), "Notepad": "\ufeff" + strings.ReplaceAll(sample, "\n", "\r\n"), "separators": "---\n" + sample + "---\n",
	} {
		services, err := Parse([]byte(text), Options{})
		if err != nil || len(services) != 2 {
			t.Fatalf("%s: found %v, %v", name, services, err)
		}
		if got := describe(services[0]) + "|" + describe(services[1]); got != want {
			t.Errorf("%s: expected %s, found %s", name, want, got)
		}
	}
}

func TestMistakesInAFileHaveTheirLine(t *testing.T) {
	const head = "service: shop/db\nports: [{port: 1}]\n"
	for text, want := range map[string]string{
		head + "checks:\n- http:\n    paht: /\n":         "line 5: checks[0].http.paht: unknown field",
		head + "checks:\n- {tcp: {}, ttl: 1s}\n":         "line 4: checks[0]: expected exactly one",
		head + "check: {tcp: {}}\n":                      "line 3: check: unknown field",
		head + "checks:\n":                               "line 3: checks: expected a list",
		head + "---\n" + head:                            "line 4: shop/db on port 1 is given twice",
		"service: shop/db\nports: []\n":                  "line 2: ports: expected 1 to 16 ports",
		`{"service": {"name": "web"}}`:                   "--to registration",
		"# nothing yet\n":                                "the file is empty",
		head + strings.Repeat("#", MaxBytes):             "expected at most",
		head + "checks: [{command: a, exitCodes: []}]\n": "exitCodes: expected the exit codes",
	} {
		if _, err := Parse([]byte(text), Options{}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.80q: expected %q, found %v", text, want, err)
		}
	}
}

func TestADirectoryKeepsTheLastGoodStateOfEachFile(t *testing.T) {
	d := &Directory{Path: filepath.Join(t.TempDir(), "register.d")}
	write := func(name, text string) { must.OK(t, os.WriteFile(filepath.Join(d.Path, name), []byte(text), 0o600)) }
	service := func(name string) string { return "{service: shop/" + name + ", ports: [{port: 1}]}" }
	expect := func(step, want, problem string) {
		t.Helper()
		services, problems := d.Scan()
		var names []string
		for _, s := range services {
			names = append(names, s.Name.Name)
		}
		if got := strings.Join(names, " "); got != want || (problem == "") != (len(problems) == 0) || !strings.Contains(fmt.Sprint(problems), problem) {
			t.Fatalf("%s: expected %q and the problem %q, found %q and %v", step, want, problem, got, problems)
		}
	}
	expect("before the directory exists", "", "does not exist")
	must.OK(t, os.Mkdir(d.Path, 0o700))
	write("a.yaml", service("a"))
	write("b.JSON", `{"service": "shop\/b", "ports": [{"port": 1}]}`)
	for _, name := range []string{".a.yaml.swp", "a.yaml~", ".#a.yaml", "a.yaml.dpkg-old", "README"} {
		write(name, "not a service")
	}
	expect("at the start", "a b", "")

	must.OK(t, os.Remove(filepath.Join(d.Path, "a.yaml")))
	expect("while an editor replaces a file", "a b", "")
	write("a.yaml", service("half"))
	expect("while it writes", "a b", "")
	write("a.yaml", service("c"))
	expect("when it has written", "a b", "")
	expect("when the file stays the same", "c b", "")

	for _, broken := range []string{"service: [", ""} {
		write("a.yaml", broken)
		d.Scan()
		expect("with a broken file", "c b", "a.yaml")
	}
	must.OK(t, os.Rename(d.Path, d.Path+".old"))
	d.Scan()
	expect("without the directory", "c b", "does not exist")
	must.OK(t, os.Rename(d.Path+".old", d.Path))

	write("a.yaml", service("b"))
	d.Scan()
	expect("with a duplicate", "b", "a.yaml defines it too")
	write("a.yaml", "{service: shop/d, ports: [{port: 1}], checks: [{command: id}]}")
	must.OK(t, os.Chmod(filepath.Join(d.Path, "a.yaml"), 0o666))
	d.Scan()
	expect("with a command that everyone can change", "b", "every user may write")
	must.OK(t, os.Remove(filepath.Join(d.Path, "a.yaml")))
	d.Scan()
	expect("after a deletion", "b", "")
}

// Whatever Parse accepts, the lease client must accept too. It would otherwise refuse the other files' services with it.
func FuzzParse(f *testing.F) {
	f.Add([]byte(sample))
	f.Add([]byte(`{"service": "a/b", "zone": "a", "weight": 2, "ports": [{"port": 1, "appProtocol": "h2"}], "checks": [{"grpc": null}]}`))
	f.Add([]byte("service: a/b\naddress: 255.255.255.255\nports: &p [{port: 1}]\nchecks: [{http: {headers: {A: b}}, timeout: 1s}]\n"))
	f.Fuzz(func(t *testing.T, data []byte) {
		services, _ := Parse(data, Options{})
		for _, s := range services {
			r := lease.Registration{Service: s.Name, Address: s.Address, Ports: s.Ports, Zone: s.Zone, Weight: s.Weight, Health: catalog.Healthy}
			if !r.Address.IsValid() {
				r.Address, _ = parseAddress("10.0.0.1")
			}
			if err := r.Validate(); err != nil {
				t.Fatal(err)
			}
			for _, c := range s.Checks {
				if c.Interval <= 0 || c.IsNetwork() && c.Number == 0 {
					t.Fatalf("the check %+v cannot run", c)
				}
			}
		}
	})
}
