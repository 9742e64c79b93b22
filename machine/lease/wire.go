package lease

import (
	"crypto/tls"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"net/netip"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/machine/rescue"
	"github.com/federator/federator/peering/machinetoken"
)

// ALPN selects this protocol on the peer port.
const ALPN = "fed-lease"

// The timing that both ends rely on.
const (
	// RenewEvery is how often a client renews its leases.
	RenewEvery = 1500 * time.Millisecond
	// ReportEvery is the longest time between two reports of a replica.
	ReportEvery = 10 * time.Second
)

// The limits of a frame, in bytes. The first applies before the machine is authenticated.
const (
	MaxHello = 4 << 10
	MaxFrame = 256 << 10
)

// MaxDialed limits [Update.Dialed], so that it fits a frame.
const MaxDialed = 4096

// Hello is the first message of a client. The replica answers with a [Report].
type Hello struct {
	Proof machinetoken.Proof `json:"proof"`
	// Instance is random, and the same on all connections of one client. It tells a client that has
	// reconnected from another process with the same machine key.
	Instance uint64 `json:"instance"`
	// Watch asks only for the addresses of the replicas. Any replica serves that, to any machine; see [Watch].
	Watch bool `json:"watch,omitempty"`
}

// Update has all registrations of a client. The replica answers with a [Report] at once, and with
// another whenever the result changes.
type Update struct {
	// Seq increases with each change.
	Seq           uint64         `json:"seq"`
	Registrations []Registration `json:"registrations,omitempty"`
	// Withdrawn are earlier registrations whose withdrawal no replica has confirmed. A new health owner
	// could not tell them from those of another process on the machine.
	Withdrawn []Key `json:"withdrawn,omitempty"`
	// Failures say why services have no registration.
	Failures []Failure `json:"failures,omitempty"`
	// Arrivals is an [arrivalspb.ArrivalList]. An update that has one has nothing else, and gets no answer.
	Arrivals []byte `json:"arrivals,omitempty"`
	// Dialed are the servers to which the machine's program is connected. Such an update follows a [Report.Alarm], has nothing else,
	// and is answered with [Report.Stranded].
	Dialed []netip.AddrPort `json:"dialed,omitempty"`
}

// Report is every message of a replica.
type Report struct {
	// Refusal ends the connection. If Owner is set too, the client continues at that address.
	Refusal *Refusal `json:"refusal,omitempty"`
	Owner   string   `json:"owner,omitempty"`
	// Replicas are the peer addresses of the region. They are sent in the first report, and when they change.
	Replicas []string `json:"replicas,omitempty"`
	// TTL is that of the replica's DNS answers.
	TTL time.Duration `json:"ttl,omitempty"`
	// RenewIn is when the client should renew next. Renewals that arrive together wake the replica only once.
	RenewIn time.Duration `json:"renewIn,omitempty"`
	// Orders replace all earlier ones unless they are nil. The first report has an empty list, which says that the replica
	// accepts [Update.Arrivals].
	Orders []Order `json:"orders,omitzero"`
	// SingleWriters are the services with one writer among those whose checks have never passed. Their servers are standbys, and
	// register all the same, so that the primary can recognize their replication.
	SingleWriters []catalog.ServiceName `json:"singleWriters,omitempty"`
	// Alarm says that endpoints were lost, or are no longer. Their list could be far longer than those of the machines' connections.
	Alarm bool `json:"alarm,omitempty"`
	// Stranded has those of [Update.Dialed] that are detoured or lost. Unless it is nil, it replaces all earlier ones.
	Stranded map[netip.AddrPort]rescue.State `json:"stranded,omitzero"`

	// Seq is that of the update which the remaining fields describe. It is zero if they are not set.
	Seq uint64 `json:"seq,omitempty"`
	// Published is true when all withdrawals, and all registrations that are not refused, are published.
	Published bool      `json:"published,omitempty"`
	Refused   []Refusal `json:"refused,omitempty"`
	// Last are the draining registrations whose clients have no available endpoint to move to.
	Last []Key `json:"last,omitempty"`
}

// Refusal says why a replica does not accept a machine, or one of its registrations.
type Refusal struct {
	// Key is zero if the whole machine is refused.
	Key    Key    `json:"key,omitzero"`
	Reason string `json:"reason"`
	// Permanent is true if only another token or another registration can help. The client keeps
	// trying in either case.
	Permanent bool `json:"permanent,omitempty"`
}

func (r *Refusal) Error() string {
	if r.Key == (Key{}) {
		return r.Reason
	}
	return fmt.Sprintf("%s is not registered: %s", r.Key, r.Reason)
}

// Challenge returns the value that a machine signs. It is unique to the connection.
func Challenge(state tls.ConnectionState) ([]byte, error) {
	return state.ExportKeyingMaterial("EXPORTER-federator-lease", nil, 32)
}

// headerSize is the size of a frame's length, which is big-endian. A message in JSON follows.
const headerSize = 4

// Write sends a message in one frame. A nil message is a renewal.
func Write(w io.Writer, message any) error {
	var body []byte
	if message != nil {
		var err error
		if body, err = json.Marshal(message); err != nil {
			return err
		}
	}
	frame := binary.BigEndian.AppendUint32(make([]byte, 0, headerSize+len(body)), uint32(len(body)))
	_, err := w.Write(append(frame, body...))
	return err
}

// Reader reads frames. It allocates nothing for a renewal.
type Reader struct {
	From   io.Reader
	header [headerSize]byte
}

// Read decodes the next frame into message. It returns false for a renewal. Unknown fields are ignored,
// so that later releases can add some.
func (r *Reader) Read(message any, limit int) (bool, error) {
	if _, err := io.ReadFull(r.From, r.header[:]); err != nil {
		return false, err
	}
	size := int64(binary.BigEndian.Uint32(r.header[:]))
	if size == 0 {
		return false, nil
	}
	if size > int64(limit) {
		return false, fmt.Errorf("a message has %d bytes; expected at most %d", size, limit)
	}
	body, err := io.ReadAll(io.LimitReader(r.From, size)) // grows only as the bytes arrive
	if err != nil {
		return false, err
	}
	if int64(len(body)) < size {
		return false, io.ErrUnexpectedEOF
	}
	if err := json.Unmarshal(body, message); err != nil {
		return false, fmt.Errorf("a message is not valid: %.200s", err.Error())
	}
	return true, nil
}
