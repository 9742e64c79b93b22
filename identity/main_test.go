package identity

import (
	"crypto/x509"
	"errors"
	"testing"
	"time"

	"github.com/federator/federator/test/support/leaks"
	"github.com/federator/federator/test/support/must"
)

func TestMain(m *testing.M) { leaks.Main(m) }

const td = "acme.example"

// defaultTTL asks for a certificate with the default lifetime, [ReplicaTTL].
const defaultTTL = 0

// start is the initial time of each test.
var start = time.Date(2030, 1, 2, 3, 4, 5, 0, time.UTC)

// world is a small federation: a root, the CAs of us-west (epoch 1) and asia-east (epoch 2), their trust list, and a verifier
// with it.
type world struct {
	t        *testing.T
	now      time.Time
	root     *Root
	west     *Intermediate
	east     *Intermediate
	list     List
	verifier *Verifier
}

func newWorld(t *testing.T, now time.Time) *world {
	t.Helper()
	w := &world{t: t, now: now}
	w.root = must.Get(NewRoot(td, now))
	w.west = w.intermediate(w.root, "us-west", 1)
	w.east = w.intermediate(w.root, "asia-east", 2)
	w.list = List{TrustDomain: td, Sequence: 1, Roots: [][]byte{w.root.Certificate.Raw}, IssuedAt: now,
		Intermediates: []ListedIntermediate{listed(w.west), listed(w.east)}}
	w.verifier = NewVerifier(td, w.root.Certificate)
	w.publish()
	return w
}

func listed(i *Intermediate) ListedIntermediate {
	return ListedIntermediate{Region: i.Region, Epoch: i.Epoch, KeyID: i.KeyID()}
}

func (w *world) intermediate(root *Root, region string, epoch uint64) *Intermediate {
	w.t.Helper()
	key := must.Get(NewKey())
	cert := must.Get(root.SignIntermediate(region, epoch, key.Public(), IntermediateTTL, w.now))
	return must.Get(OpenIntermediate(cert.Raw, root.Certificate.Raw, must.Get(MarshalKey(key))))
}

// publish signs the list as it stands and gives it to the verifier.
func (w *world) publish() []byte {
	w.t.Helper()
	signed := must.Get(w.root.SignList(w.list))
	must.Get(w.verifier.Update(signed))
	return signed
}

// reviseList publishes a changed list of the next sequence.
func (w *world) reviseList(change func(*List)) []byte {
	w.t.Helper()
	w.list.Sequence++
	change(&w.list)
	return w.publish()
}

// replica returns a source with a certificate from the intermediate.
func (w *world) replica(by *Intermediate, name string, ttl time.Duration) *Source {
	w.t.Helper()
	s := must.Get(NewSource())
	w.certify(s, by, name, ttl, w.now)
	return s
}

func (w *world) certify(s *Source, by *Intermediate, name string, ttl time.Duration, now time.Time) {
	w.t.Helper()
	csr := must.Get(s.Request(ReplicaID(td, by.Region, name), []string{name + ".example"}, nil))
	raw := must.Get(by.SignRequest(must.Get(ParseRequest(csr)), ttl, now))
	must.OK(w.t, s.Replace(raw))
}

// forge returns a chain for the replica "a" of a CA's region. change may alter the leaf in ways that the CA would refuse to
// sign.
func (w *world) forge(by *Intermediate, change func(*x509.Certificate)) [][]byte {
	w.t.Helper()
	template := leafTemplate(ReplicaID(td, by.Region, "a"), nil, nil, w.now, time.Hour)
	change(template)
	leaf := must.Get(sign(template, by.Certificate, must.Get(NewKey()).Public(), by.key))
	return [][]byte{leaf.Raw, by.Certificate.Raw, by.Root.Raw}
}

func wantIs(t *testing.T, err, target error) {
	t.Helper()
	if !errors.Is(err, target) {
		t.Fatalf("expected %q, found %v", target, err)
	}
}
