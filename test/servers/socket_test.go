//go:build e2e

package servers

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/spiffe/go-spiffe/v2/bundle/x509bundle"
	"github.com/spiffe/go-spiffe/v2/spiffeid"
	"github.com/spiffe/go-spiffe/v2/spiffetls/tlsconfig"
	"github.com/spiffe/go-spiffe/v2/svid/x509svid"
	"github.com/spiffe/go-spiffe/v2/workloadapi"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/host/child"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/envoy"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/suite"
)

// serve starts the Workload API. This process is shop/checkout, and every one of its user shop/frontend.
func (m *machine) serve() *child.Process {
	self, err := os.Executable()
	must.OK(m, err)
	file := m.write("workloads.yaml", fmt.Sprintf(`{kind: Workload, name: shop/checkout, spec: {users: [root], paths: [%q]}}
---
{kind: Workload, name: shop/frontend, spec: {users: [root]}}`, self))
	return m.start("serve", m.fleet.Command("svid", "serve", "-f", file, "--listen", m.socket(), "--socket", m.agent.Sock))
}

func (m *machine) socket() string { return "unix://" + m.home + "/workload.sock" }

// source follows one of the two identities of this process.
func (m *machine) source(index int) *workloadapi.X509Source {
	ctx, cancel := context.WithTimeout(m.Context(), patience)
	defer cancel()
	source, err := workloadapi.NewX509Source(ctx, workloadapi.WithClientOptions(workloadapi.WithAddr(m.socket())),
		workloadapi.WithDefaultX509SVIDPicker(func(all []*x509svid.SVID) *x509svid.SVID { return all[index] }))
	must.OK(m, err)
	m.Cleanup(func() { must.OK(m, source.Close()) })
	return source
}

func shop(account string) spiffeid.ID {
	return spiffeid.RequireFromString(identity.WorkloadID(fleet.TrustDomain, "shop", account).String())
}

// chainOf returns leaf, CA and root.
func (m *machine) chainOf(source *workloadapi.X509Source) []*x509.Certificate {
	own, err := source.GetX509SVID()
	must.OK(m, err)
	_, chains, err := x509svid.Verify(own.Certificates, source)
	must.OK(m, err)
	return chains[0]
}

func TestATaintIsPushedThroughTheSocket(t *testing.T) {
	m := newMachine(t)
	m.serve()
	source := m.source(0)
	stolen := m.chainOf(source)[1]
	m.says("", "ca", "taint", "intermediate", "--region", "west", "--yes")
	await.Until(m, patience, "a certificate of an hour to be renewed", func() error {
		if identity.CertKeyID(m.chainOf(source)[1]) == identity.CertKeyID(stolen) {
			return errors.New("found the tainted CA")
		}
		return nil
	})
}

func TestClientsOfTheSocketCallThroughRotationsAndRestarts(t *testing.T) {
	m := newMachine(t)
	m.says("", "ca", "set", "--workload", life, "--yes")
	m.says("workload "+life, "ca", "status")
	serving, server := m.serve(), m.source(0)
	m.answer(server)
	for name, dial := range m.socketClients() {
		defer m.keepCalling(name, dial)()
	}

	oldRoot := m.chainOf(server)[2]
	serving.Kill()
	m.serve()
	for _, level := range []string{"leaf", "intermediate", "root"} {
		m.says("", "ca", "rotate", level, "--yes")
	}
	trusted := func(what string, holds func(*x509bundle.Bundle) bool) {
		await.Until(m, patience, what, func() error {
			if bundle, err := server.GetX509BundleForTrustDomain(shop("checkout").TrustDomain()); err != nil || !holds(bundle) {
				return errors.Join(errors.New("found another bundle"), err)
			}
			return nil
		})
	}
	trusted("a new root beside the old and the spare", func(b *x509bundle.Bundle) bool { return len(b.X509Authorities()) > 2 })
	m.agent.Kill()
	m.agent.Start()
	trusted("the old root to go", func(b *x509bundle.Bundle) bool { return !b.HasX509Authority(oldRoot) })
}

// answer is a server of go-spiffe. To each line of shop/frontend it says which root certified that.
func (m *machine) answer(source *workloadapi.X509Source) {
	config := tlsconfig.MTLSServerConfig(source, source, tlsconfig.AuthorizeID(shop("frontend")))
	config.SessionTicketsDisabled = true
	l, err := tls.Listen("tcp", m.address+":8443", config)
	must.OK(m, err)
	m.Cleanup(func() { must.OK(m, l.Close()) })
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			go func() {
				defer conn.Close()
				for lines := bufio.NewScanner(conn); lines.Scan(); {
					fmt.Fprintf(conn, "%x\n", conn.(*tls.Conn).ConnectionState().PeerCertificates[1].AuthorityKeyId)
				}
			}()
		}
	}()
}

type dialer func() (net.Conn, error)

func (m *machine) socketClients() map[string]dialer {
	source := m.source(1)
	through := func(port string) dialer { return func() (net.Conn, error) { return net.Dial("tcp", m.address+port) } }
	clients := map[string]dialer{"go-spiffe": func() (net.Conn, error) {
		return tls.Dial("tcp", m.address+":8443", tlsconfig.MTLSClientConfig(source, source, tlsconfig.AuthorizeID(shop("checkout"))))
	}}
	envoy.Start(m, envoy.Options{Bootstrap: m.sample("node:", m.home)})
	clients["Envoy"] = through(":15000")
	if suite.Full.Selected() {
		java := exec.Command("java", "-cp", m.javaSPIFFE(), "testdata/Tunnel.java", m.address, shop("checkout").String())
		java.Env = append(os.Environ(), "SPIFFE_ENDPOINT_SOCKET="+m.socket())
		m.start("java", java)
		clients["java-spiffe"] = through(":15001")
	}
	return clients
}

// javaSPIFFE has Maven download java-spiffe, and returns its class path.
func (m *machine) javaSPIFFE() string {
	file := filepath.Join(m.TempDir(), "classpath")
	maven := exec.Command("mvn", "-q", "-B", "-f", "testdata/pom.xml", "validate", "dependency:build-classpath", "-Dmdep.outputFile="+file)
	if output, err := maven.CombinedOutput(); err != nil {
		m.Fatalf("%v: %v\n%s", maven, err, output)
	}
	return m.read(file)
}

// keepCalling uses one connection and ever new ones until it is stopped, and then once more.
func (m *machine) keepCalling(name string, dial dialer) (stop func()) {
	calls := map[string]int{} // by root
	call := func(conn net.Conn) (root string, err error) {
		_ = conn.SetDeadline(time.Now().Add(patience))
		fmt.Fprintln(conn)
		return bufio.NewReader(conn).ReadString('\n')
	}
	fresh := func() error {
		conn, err := dial()
		if err != nil {
			return err
		}
		defer conn.Close()
		root, err := call(conn)
		if err == nil {
			calls[root[:8]]++
		}
		return err
	}
	await.Until(m, patience, name+" to start", fresh)
	long, err := dial()
	must.OK(m, err)
	ctx, cancel := context.WithCancel(m.Context())
	var running sync.WaitGroup
	running.Go(func() {
		defer long.Close()
		for more := true; more && err == nil; {
			more = wait.For(ctx, 200*time.Millisecond)
			if _, err = call(long); err == nil {
				err = fresh()
			}
		}
	})
	return func() {
		cancel()
		running.Wait()
		if m.Logf("%s: new connections by root: %v", name, calls); err != nil || len(calls) != 2 {
			m.Errorf("%s: expected two roots and no failure, found %v", name, err)
		}
	}
}
