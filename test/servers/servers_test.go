//go:build e2e

package servers

import (
	"crypto/x509"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/must"
)

// server is called with the files in a directory.
type server struct {
	name string
	call func(dir string) (answer string, shown *x509.Certificate, err error)
	// refusal is its answer to another workload than shop/frontend.
	refusal string
}

func TestServersRunThroughRenewalsAndANewRoot(t *testing.T) {
	const renewals = 3
	m := newMachine(t)
	m.says("", "ca", "set", "--workload", life, "--yes")
	m.says("workload "+life, "ca", "status")
	frontend, stranger := m.keep("frontend"), m.keep("stranger")
	servers := []server{m.java(), m.nginx(), m.postgres()}
	for _, s := range servers {
		await.Until(m, patience, s.name+" to refuse a stranger", func() error { _, err := s.answers(stranger, s.refusal); return err })
	}

	oldRoot := m.rootOf(frontend)
	m.says("", "ca", "rotate", "intermediate", "--yes")
	m.says("", "ca", "rotate", "root", "--yes")
	rounds, serials := 0, map[string][]string{}
	await.Until(m, patience, "renewals, and the old root to go", func() (unfinished error) {
		rounds++
		if strings.Contains(m.read(frontend+"/bundle.pem"), oldRoot) {
			unfinished = errors.New("the client has the old root")
		}
		for _, s := range servers {
			shown, err := s.answers(frontend, "hello")
			must.OK(m, err)
			if serial := identity.Serial(shown); !slices.Contains(serials[s.name], serial) {
				serials[s.name] = append(serials[s.name], serial)
			}
			if len(serials[s.name]) <= renewals {
				unfinished = fmt.Errorf("%s has shown %v", s.name, serials[s.name])
			}
		}
		return unfinished
	})
	for name, seen := range serials {
		t.Logf("%s: %d calls, %d certificates", name, rounds, len(seen))
	}
}

func (s server) answers(dir, want string) (*x509.Certificate, error) {
	answer, shown, err := s.call(dir)
	if err != nil || !strings.Contains(answer, want) {
		return nil, fmt.Errorf("%s: expected %q, found %q, %v", s.name, want, answer, err)
	}
	return shown, nil
}

func (m *machine) nginx() server {
	nginx := []string{"nginx", "-p", m.home, "-c", "nginx.conf", "-e", "stderr"}
	dir := m.keep("web", "--reload", strings.Join(nginx, " ")+" -s reload")
	config := "daemon off; pid nginx.pid; error_log stderr; events {} http { access_log off;"
	for _, module := range []string{"client_body", "proxy", "fastcgi", "uwsgi", "scgi"} {
		config += module + "_temp_path temp;"
	}
	m.write("nginx.conf", config+m.sample("server {", dir)+"}")
	m.start("nginx", m.unprivileged(nginx...))
	return server{"nginx", exchange{address: m.address + ":8443", request: "GET / HTTP/1.0\r\n\r\n"}.with, "403 Forbidden"}
}

func (m *machine) java() server {
	dir, source := m.keep("api", "--pkcs12"), m.write("Server.java", m.read(root+"/docs/example/Server.java"))
	m.start("java", m.unprivileged("java", source, dir, m.address, "8444", identity.WorkloadID(fleet.TrustDomain, "shop", "frontend").String()))
	return server{"Java", exchange{address: m.address + ":8444"}.with, "forbidden"}
}

func (m *machine) postgres() server {
	bin := "" // Debian keeps the server out of PATH
	if found, _ := filepath.Glob("/usr/lib/postgresql/*/bin/initdb"); len(found) > 0 {
		bin = strings.TrimSuffix(found[0], "initdb")
	}
	m.fleet.Exec(m.unprivileged(bin+"initdb", "--no-sync", "-U", "orders", "data"), "").OK(m)
	dir := m.keep("db", "--reload-pid-file", m.home+"/data/postmaster.pid")
	for _, name := range []string{"postgresql.conf", "pg_hba.conf", "pg_ident.conf"} {
		m.write("data/"+name, m.sample("# "+name, dir))
	}
	m.start("postgres", m.unprivileged(bin+"postgres", "-D", "data", "-h", m.address, "-p", "8445", "-k", ""))
	return server{"PostgreSQL", func(dir string) (string, *x509.Certificate, error) {
		// psql does not say which certificate it was shown. These are SSLRequest, and a message too short to begin with.
		_, shown, err := exchange{m.address + ":8445", "\x00\x00\x00\x08\x04\xd2\x16\x2f", "\x00\x00\x00\x00"}.with(dir)
		result := m.fleet.Exec(m.unprivileged("env", "PGPORT=8445", "sh", "-c", m.sample("svid=", dir)), "select lower('HELLO')")
		return result.Out + result.Err, shown, err
	}, "certificate authentication failed"}
}
