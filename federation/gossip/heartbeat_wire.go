package gossip

import (
	"encoding/binary"
	"math"
	"time"
)

// A heartbeat is an encrypted packet that is answered immediately. The request is
// padded to the size of the reply, which prevents amplification attacks. The reply repeats the
// sequence number, the nonce and the sender's clock, and adds the responder's clocks. The
// nonce prevents replays. Within a region, a reply also carries the responder's observations
// of the other regions.
const (
	kindRequest = 0x11
	kindReply   = 0x12
)

const (
	// replyFields is the size of a reply without its name and summaries, and replyBase that with the longest name.
	replyFields = 2 + 4 + 8 + 3*8 + 1 + 1 // header, Seq, Nonce, three clocks, length of From, number of summaries
	replyBase   = replyFields + 127
	// maxHeartbeat limits the plaintext of a heartbeat.
	maxHeartbeat = maxPacket - 1 - sealOverhead
	// maxSummaries bounds the regions in one reply.
	maxSummaries = 64
	minSummary   = 2 + 4 + 2*2 // a one-letter Region with its length, Age, Sent and Answered
)

type heartbeatRequest struct {
	Seq   uint32
	Nonce uint64
	From  NodeName
	Sent  int64 // the sender's clock, in nanoseconds since the Unix epoch
	// ReplySize is the size to which the request is padded, and so the most that its reply may have.
	ReplySize int
}

// replySize returns the size of a replica's reply without summaries.
func replySize(from NodeName) int { return replyFields + len(from.Region) + 1 + len(from.Name) }

type heartbeatReply struct {
	Seq       uint32
	Nonce     uint64
	From      NodeName
	Sent      int64 // repeated from the request
	Received  int64 // the responder's clock when the request arrived
	Answered  int64 // the responder's clock when it sent the reply
	Summaries []summary
}

// summary is what one replica has seen of another region.
type summary struct {
	Region string
	// Age is the time since this replica itself last heard from the region, or neverAge. It is encoded in milliseconds.
	Age time.Duration
	// Sent and Answered count its heartbeats within the verdict.Rules.Back window.
	Sent, Answered uint16
}

const neverAge = time.Duration(math.MaxUint32) * time.Millisecond

func encodeRequest(q heartbeatRequest) []byte {
	size := min(q.ReplySize, maxHeartbeat)
	b := make([]byte, 0, size)
	b = append(b, wireVersion, kindRequest)
	b = binary.BigEndian.AppendUint32(b, q.Seq)
	b = binary.BigEndian.AppendUint64(b, q.Nonce)
	b = binary.BigEndian.AppendUint64(b, uint64(q.Sent))
	b = appendText(b, q.From.String())
	return b[:max(size, len(b))] // the rest is zero
}

func decodeRequest(b []byte) (heartbeatRequest, error) {
	if len(b) > maxHeartbeat {
		return heartbeatRequest{}, errUndecodable
	}
	r := reader{rest: b}
	r.header(kindRequest)
	q := heartbeatRequest{
		Seq:       r.uint32(),
		Nonce:     r.uint64(),
		Sent:      int64(r.uint64()),
		From:      r.nodeName(),
		ReplySize: len(b),
	}
	for _, c := range r.rest {
		if c != 0 {
			r.failed = true
		}
	}
	r.rest = nil
	return q, r.done()
}

// encodeReply encodes a reply of at most limit bytes, and of no more than a packet
// carries, leaving out summaries that do not fit.
func encodeReply(p heartbeatReply, limit int) []byte {
	limit = min(limit, maxHeartbeat)
	b := make([]byte, 0, limit)
	b = append(b, wireVersion, kindReply)
	b = binary.BigEndian.AppendUint32(b, p.Seq)
	b = binary.BigEndian.AppendUint64(b, p.Nonce)
	for _, t := range []int64{p.Sent, p.Received, p.Answered} {
		b = binary.BigEndian.AppendUint64(b, uint64(t))
	}
	b = appendText(b, p.From.String())
	countOffset := len(b)
	b = append(b, 0)
	for _, s := range p.Summaries {
		if b[countOffset] == maxSummaries || len(b)+summarySize(s) > limit {
			break
		}
		b = appendSummary(b, s)
		b[countOffset]++
	}
	return b
}

func decodeReply(b []byte) (heartbeatReply, error) {
	if len(b) > maxHeartbeat {
		return heartbeatReply{}, errUndecodable
	}
	r := reader{rest: b}
	r.header(kindReply)
	p := heartbeatReply{
		Seq:      r.uint32(),
		Nonce:    r.uint64(),
		Sent:     int64(r.uint64()),
		Received: int64(r.uint64()),
		Answered: int64(r.uint64()),
		From:     r.nodeName(),
	}
	n := r.count(maxSummaries, minSummary)
	for range n {
		p.Summaries = append(p.Summaries, r.summary())
	}
	return p, r.done()
}

func summarySize(s summary) int { return 1 + len(s.Region) + 4 + 2*2 }

func appendSummary(b []byte, s summary) []byte {
	age := min(max(s.Age, 0), neverAge) / time.Millisecond
	b = appendText(b, s.Region)
	b = binary.BigEndian.AppendUint32(b, uint32(age))
	b = binary.BigEndian.AppendUint16(b, s.Sent)
	return binary.BigEndian.AppendUint16(b, s.Answered)
}

func (r *reader) summary() summary {
	return summary{
		Region:   r.region(),
		Age:      time.Duration(r.uint32()) * time.Millisecond,
		Sent:     r.uint16(),
		Answered: r.uint16(),
	}
}
