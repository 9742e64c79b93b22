//go:build e2e

package globalfailover

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io/fs"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/federator/federator/test/internal/world"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/manual"
	"github.com/federator/federator/test/support/requests"
)

const challengeName = "_acme-challenge." + host + "."

// issuing is an edge whose replicas accept updates.
type issuing struct {
	*edge
	keys map[*edgeRegion]tsigKey
}

type tsigKey struct{ TsigName, Secret string }

func TestCertificatesForNamesInTheZone(t *testing.T) {
	w := &issuing{edge: newEdge(t, "updateListen: [':8654']"), keys: map[*edgeRegion]tsigKey{}}
	for _, r := range w.regions() {
		w.keys[r] = w.newKey(r, "shop/acme")
	}
	w.Step("every region answers with the values of all", w.valuesAddUp)
	w.Step("a key has only the names of its namespace", w.rights)
	w.Step("static records", w.staticRecords)
	w.Step("certbot and lego order one name at once", w.orderInTwoRegions)
	w.Step("no file of a replica has a secret", w.secretsAreSealed)
	w.Step("certbot renews while the other regions are down", w.renewAlone)
}

func (w *issuing) newKey(r *edgeRegion, name string) (key tsigKey) {
	w.Await("a key", func() error { // the replicas may not have heard from all regions yet
		return json.Unmarshal([]byte(w.Replica(r.name).CLI("ingress", "acme-key", "create", name, "-o", "json").Out), &key)
	})
	return key
}

func addressOf(r *fleet.Replica) string {
	ip, _, _ := strings.Cut(r.DNS, ":")
	return ip
}

// nsupdate sends one update to the last replica of a region, which is not the one that created the key. It returns the output.
func (w *issuing) nsupdate(r *edgeRegion, algorithm string, key tsigKey, commands string) string {
	replicas := w.Replicas(r.name)
	script := fmt.Sprintf("server %s 8654\n%s\nsend\n", addressOf(replicas[len(replicas)-1]), commands)
	if key.Secret != "" {
		script = fmt.Sprintf("key %s:%s %s\n", algorithm, key.TsigName, key.Secret) + script
	}
	result := r.client.Exec("nsupdate", w.File("update", script))
	return strings.TrimSpace(result.Out + result.Err)
}

func (w *issuing) updates(r *edgeRegion, key tsigKey, commands, want string) {
	w.Helper()
	if out := w.nsupdate(r, "hmac-sha256", key, commands); !strings.Contains(out, want) || want == "" && out != "" ||
		strings.Contains(out, "clocks") {
		w.Fatalf("%s: expected %q, found %q", commands, want, out)
	}
}

// answer checks the records of a name at every running name server.
func (w *issuing) answer(name string, qtype uint16, want ...string) error {
	for _, server := range w.Replicas("") {
		if !server.Running() {
			continue
		}
		conn, err := w.west.client.DialContext(context.Background(), "tcp", publicAddress(server))
		if err != nil {
			return err
		}
		reply, _, err := new(dns.Client).ExchangeWithConn(new(dns.Msg).SetQuestion(name, qtype), &dns.Conn{Conn: conn})
		_ = conn.Close()
		if err != nil {
			return err
		}
		var found []string
		for _, record := range reply.Answer {
			found = append(found, strings.TrimPrefix(record.String(), record.Header().String()))
		}
		if slices.Sort(found); !slices.Equal(found, want) || len(want) == 0 && qtype == dns.TypeCAA && reply.Rcode != dns.RcodeSuccess {
			return fmt.Errorf("%s: expected %v, found %v", server, want, reply)
		}
	}
	return nil
}

func (w *issuing) awaitValues(name string, want ...string) {
	w.Helper()
	w.Await("the values of "+name, func() error { return w.answer(name, dns.TypeTXT, want...) })
}

func (w *issuing) valuesAddUp() {
	w.updates(w.west, w.keys[w.west], "add "+challengeName+" 60 TXT west", "")
	w.updates(w.east, w.keys[w.east], "add "+challengeName+" 60 TXT east", "")
	w.awaitValues(challengeName, `"east"`, `"west"`)
	w.updates(w.east, w.keys[w.east], "delete "+challengeName+" TXT west", "")
	w.updates(w.east, w.keys[w.east], "delete "+challengeName, "")
	w.awaitValues(challengeName, `"west"`)
	if trail := w.Admin("us-west", "audit"); !strings.Contains(trail, "acme-key:"+w.keys[w.west].TsigName) {
		w.Errorf("the audit trail lacks the update:\n%s", trail)
	}

	old := w.keys[w.west]
	w.Admin("us-west", "ingress", "acme-key", "delete", "shop/acme")
	w.awaitValues(challengeName)
	w.keys[w.west] = w.newKey(w.west, "shop/acme")
	if out := w.nsupdate(w.west, "hmac-sha256", old, "zone app.example.com\nadd "+challengeName+" 60 TXT old"); out == "" {
		w.Errorf("a deleted key still works")
	}
	w.updates(w.west, w.keys[w.west], "delete "+challengeName, "")
}

func (w *issuing) rights() {
	const add = "zone app.example.com\nadd " + challengeName + " 60 TXT a"
	own, bank := w.keys[w.central], w.newKey(w.central, "bank/acme")
	w.updates(w.central, tsigKey{}, add, "REFUSED")
	w.updates(w.central, w.keys[w.east], add, "BADKEY")
	w.updates(w.central, tsigKey{own.TsigName, bank.Secret}, add, "BADSIG")
	w.awaitProblem(w.central, "acme-update-refused", "the signature is wrong")
	w.nsupdate(w.central, "hmac-md5", own, add)
	w.awaitProblem(w.central, "acme-update-refused", "HMAC-MD5")
	w.updates(w.central, bank, add, "REFUSED")
	w.awaitProblem(w.central, "acme-update-refused", "belongs to namespace shop")
	w.updates(w.central, own, "add "+host+" 60 A 203.0.113.66", "REFUSED")
	const first = "_acme-challenge.first.bank.app.example.com."
	w.updates(w.central, bank, "add "+first+" 60 TXT a", "REFUSED")
	w.awaitProblem(w.central, "acme-update-refused", "no Gateway of namespace bank")
	w.Must(w.answer(challengeName, dns.TypeTXT))

	w.Apply(`{apiVersion: gateway.networking.k8s.io/v1, kind: Gateway, metadata: {namespace: bank, name: web}, spec: {gatewayClassName: federator,
  listeners: [{name: https, protocol: HTTPS, port: 443, hostname: first.bank.app.example.com, tls: {certificateRefs: [{name: first}]}}]}}`)
	w.Await("the name of a Gateway that has never run", func() error {
		if out := w.nsupdate(w.central, "hmac-sha512", bank, "add "+first+" 60 TXT a"); out != "" {
			return fmt.Errorf("found %s", out)
		}
		return nil
	})
	w.awaitValues(first, `"a"`)
	w.Must(w.answer("bank.app.example.com.", dns.TypeCAA))
	w.Apply(requests.Document("ExportRule", "bank", "{services: [federator-public/first-dot-bank], clusters: []}"))
	w.Await("the rule to refuse the update", func() error {
		if out := w.nsupdate(w.central, "hmac-sha256", bank, "add "+first+" 60 TXT b"); !strings.Contains(out, "REFUSED") {
			return fmt.Errorf("found %q", out)
		}
		return nil
	})
	w.Admin("eu-central", "ingress", "acme-key", "delete", "bank/acme")
	w.updates(w.central, own, "delete "+challengeName, "")
	w.awaitProblem(w.central, "acme-update-refused", "")
}

// sample returns the first block of code about the zone that contains a text.
func (w *issuing) sample(text string) string {
	page := manual.Page(w, "../../docs/ingress/acme.md")
	for _, block := range regexp.MustCompile("(?ms)^```\\w+\n(.*?)^```").FindAllStringSubmatch(page, -1) {
		if strings.Contains(block[1], text) {
			return block[1]
		}
	}
	w.Fatalf("the page has no sample with %q", text)
	return ""
}

func (w *issuing) staticRecords() {
	const alias = "_acme-challenge.pay.app.example.com."
	w.Apply(w.sample("kind: DNSRecord"))
	w.Await("the records", func() error { return w.answer(alias, dns.TypeTXT, "pay.acme.example.net.") })
	w.Must(w.answer("app.example.com.", dns.TypeCAA, `0 issue "letsencrypt.org"`, `0 issuewild ";"`))
	w.Apply("{apiVersion: federator.dev/v1alpha1, kind: DNSRecord, metadata: {name: www}, spec: {name: " + host + ", cname: a.example}}")
	w.awaitProblem(w.east, "public-record-refused", "a Gateway in namespace shop has its name")
	w.Must(w.leadsTo(w.west, w.central, w.east))
	w.Admin("us-west", "delete", "dnsrecord", "www", "pay", "authorities")
	w.Await("the alias to go", func() error { return w.answer(alias, dns.TypeTXT) })
}

// startPebble starts an ACME server on a machine's loopback address, which validates challenges at one name server. It returns the
// file with its certificate.
func (w *issuing) startPebble(m *world.Machine, asks *fleet.Replica) (authority string) {
	sample := httptest.NewTLSServer(nil) // whose certificate is valid for that address
	sample.Close()
	pair := sample.TLS.Certificates[0]
	key, err := x509.MarshalPKCS8PrivateKey(pair.PrivateKey)
	w.Must(err)
	text := func(kind string, der []byte) string {
		return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}))
	}
	authority = w.File("pebble.crt", text("CERTIFICATE", pair.Certificate[0]))
	config := fmt.Sprintf(`{"pebble": {"listenAddress": "127.0.0.1:14000", "certificate": %q, "privateKey": %q, "httpPort": 80, "tlsPort": 443}}`,
		authority, w.File("pebble.key", text("PRIVATE KEY", key)))
	cmd := m.Command("env", "PEBBLE_VA_NOSLEEP=1", "PEBBLE_WFE_NONCEREJECT=0", "PEBBLE_AUTHZREUSE=0",
		"pebble", "-config", w.File("pebble.json", config), "-dnsserver", publicAddress(asks))
	m.Launch("pebble", cmd).Await("Pebble to listen", func() error { return m.Connect("127.0.0.1:14000", time.Second) })
	return authority
}

const directory = "https://127.0.0.1:14000/dir"

// localized returns a sample with the replica, the key and the certificate's directory of a region.
func (w *issuing) localized(r *edgeRegion, text string) string {
	return strings.NewReplacer(
		"10.0.0.11", addressOf(w.Replica(r.name)), "acme.shop.us-west", w.keys[r].TsigName, "=SECRET", "="+w.keys[r].Secret,
		"= SECRET", "= "+w.keys[r].Secret, "-g federator-ingress", "-g root",
		"/etc/federator/certificates/shop/shop-example-com", filepath.Join(r.certificates, "shop", "www.app-example.com"),
	).Replace(w.sample(text))
}

// certbot returns a function that runs a command line of certbot on the gateway of a region, and waits until that serves the result.
func (w *issuing) certbot(r *edgeRegion, asks *fleet.Replica) func(line string) {
	dir := w.Path("certbot")
	w.Must(os.Mkdir(dir, 0o700))
	w.Must(os.WriteFile(filepath.Join(dir, "rfc2136.ini"), []byte(w.localized(r, "dns_rfc2136_server")), 0o600))
	w.Must(os.WriteFile(filepath.Join(dir, "deploy.sh"), []byte(w.localized(r, "RENEWED_LINEAGE")), 0o600))
	authority := w.startPebble(r.gateway, asks)
	flags := " -n --agree-tos -m ops@example.com --config-dir . --work-dir . --logs-dir . --dns-rfc2136-propagation-seconds 1 --server " + directory
	var last []byte
	return func(line string) {
		r.gateway.Exec("env", "-C", dir, "REQUESTS_CA_BUNDLE="+authority, "sh", "-ec", strings.TrimSpace(line)+flags).OK(w)
		chain, err := os.ReadFile(filepath.Join(dir, "live", host, "cert.pem"))
		w.Must(err)
		leaf, _ := pem.Decode(chain)
		if bytes.Equal(leaf.Bytes, last) {
			w.Fatal("certbot has kept its certificate")
		}
		last = leaf.Bytes
		w.Await("the gateway to serve the new certificate", func() error { return serves(r, leaf.Bytes) })
	}
}

func serves(r *edgeRegion, leaf []byte) error {
	conn, err := r.client.DialContext(context.Background(), "tcp", r.gateway.Address()+":443")
	if err != nil {
		return err
	}
	defer conn.Close()
	client := tls.Client(conn, &tls.Config{ServerName: host, InsecureSkipVerify: true}) // the certificate itself is compared
	if err := client.Handshake(); err != nil {
		return err
	}
	if found := client.ConnectionState().PeerCertificates[0]; !bytes.Equal(found.Raw, leaf) {
		return fmt.Errorf("found a certificate of %s", found.Issuer)
	}
	return nil
}

// Each authority asks a region in which nobody orders.
func (w *issuing) orderInTwoRegions() {
	third := w.Replica(w.east.name)
	dir := w.Path("lego")
	flags := fmt.Sprintf(" --accept-tos --path %s --server %s --dns.resolvers %s -d ", dir, directory, publicAddress(third))
	script := w.localized(w.central, "RFC2136_NAMESERVER")
	if !strings.Contains(w.central.gateway.Exec("lego", "run", "--help").Out, "--dns.propagation.wait") { // Debian has lego 4
		page := manual.Page(w, "../../docs/ingress/acme.md")
		environment, _, _ := strings.Cut(script, "lego run")
		script = environment + regexp.MustCompile("With lego 4[^`]*`(.*)`").FindStringSubmatch(page)[1]
	}
	script = strings.Replace(script, " -d ", flags, 1)
	authority := w.startPebble(w.central.gateway, third)
	certbot := w.certbot(w.west, third)
	var ordering sync.WaitGroup
	var lego fleet.Result
	ordering.Go(func() { lego = w.central.gateway.Exec("env", "LEGO_CA_CERTIFICATES="+authority, "sh", "-ec", script) })
	defer ordering.Wait()
	certbot(w.sample("certbot certonly"))
	ordering.Wait()
	lego.OK(w)
	_, err := os.Stat(filepath.Join(dir, "certificates", host+".crt"))
	w.Must(err)
	w.awaitValues(challengeName)
}

func (w *issuing) secretsAreSealed() {
	for _, r := range w.regions() {
		secret, err := base64.StdEncoding.DecodeString(w.keys[r].Secret)
		w.Must(err)
		w.Must(filepath.WalkDir(w.Replica(r.name).Dir, func(path string, entry fs.DirEntry, err error) error {
			if err != nil || !entry.Type().IsRegular() {
				return nil // the replica is running
			}
			if content, _ := os.ReadFile(path); bytes.Contains(content, secret) || bytes.Contains(content, []byte(w.keys[r].Secret)) {
				return fmt.Errorf("%s has a secret", path)
			}
			return nil
		}))
	}
}

func (w *issuing) renewAlone() {
	certbot := w.certbot(w.west, w.Replica(w.west.name))
	certbot(w.sample("certbot certonly"))
	w.Replica(w.central.name).Kill()
	w.Replica(w.east.name).Kill()
	for _, r := range w.Replicas(w.west.name) {
		r.Stop()
		r.Start("--config", w.config)
	}
	w.Await("the region to accept updates", func() error {
		if out := w.nsupdate(w.west, "hmac-sha256", w.keys[w.west], "add "+challengeName+" 60 TXT a"); out != "" {
			return fmt.Errorf("found %s", out)
		}
		return w.answer(challengeName, dns.TypeTXT, `"a"`)
	})
	certbot("certbot renew --force-renewal --no-random-sleep-on-renew")
}
