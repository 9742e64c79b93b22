package state

import (
	"time"

	"github.com/hashicorp/raft"
)

// hashicorp/raft sends up to 64 entries of any size in one request, and gives every request the same time. Over a
// slow link a large request never completes, and is repeated for ever. So entries are sent in batches of limited
// size, and a request that is still large, because it has one large entry or a snapshot, gets more time.
const (
	// maxBatchBytes limits the entries of one request, unless it has only one.
	maxBatchBytes = 256 << 10
	// minBandwidth is the slowest link that a request can cross, in bytes a second.
	minBandwidth = 32 << 10
)

// batchLength returns how many of the entries go into the next request.
func batchLength(entries []*raft.Log) int {
	size := 0
	for i, entry := range entries {
		size += len(entry.Data)
		if i > 0 && size > maxBatchBytes {
			return i
		}
	}
	return len(entries)
}

// sendInBatches sends the entries of a request in as many requests as their size requires. If only the first
// batches are accepted, it removes the other entries from the request and reports success. Raft reads its progress
// from the request, and continues after those entries.
func sendInBatches(
	request *raft.AppendEntriesRequest, response *raft.AppendEntriesResponse,
	send func(*raft.AppendEntriesRequest, *raft.AppendEntriesResponse) error,
) error {
	if batchLength(request.Entries) == len(request.Entries) {
		return send(request, response)
	}
	batch := *request
	for sent := 0; sent < len(request.Entries); sent += len(batch.Entries) {
		rest := request.Entries[sent:]
		batch.Entries = rest[:batchLength(rest)]
		last := batch.Entries[len(batch.Entries)-1]
		// Commit no further than this batch. Beyond it, the follower may still have conflicting entries of another leader.
		batch.LeaderCommitIndex = min(request.LeaderCommitIndex, last.Index)
		var answer raft.AppendEntriesResponse
		err := send(&batch, &answer)
		failed := err != nil || !answer.Success
		if failed && sent > 0 {
			request.Entries = request.Entries[:sent]
			return nil // response still holds the answer to the last accepted batch
		}
		*response = answer
		if failed {
			return err
		}
		batch.PrevLogEntry, batch.PrevLogTerm = last.Index, last.Term
	}
	return nil
}

// SetDeadline is called by Raft at the start of each request, on its connection to another replica. It adds extra time if disks
// are slow; see [Node.adaptElections]. c.written counts the bytes of the request.
func (c *trackedConn) SetDeadline(deadline time.Time) error {
	c.written.Store(0)
	c.deadline = deadline
	if !deadline.IsZero() {
		c.deadline = deadline.Add(time.Duration(c.stream.diskAllowance.Load()))
	}
	return c.Conn.SetDeadline(c.deadline)
}

// Write extends the deadline of a request by the time that its bytes take on the slowest link. That a write has
// returned says little, because the socket's buffer can hold megabytes.
func (c *trackedConn) Write(b []byte) (int, error) {
	if c.deadline.IsZero() { // an incoming connection, which has no deadline to extend
		return c.Conn.Write(b)
	}
	if seconds := c.written.Add(int64(len(b))) / minBandwidth; seconds > 0 {
		if err := c.Conn.SetDeadline(c.deadline.Add(time.Duration(seconds) * time.Second)); err != nil {
			return 0, err
		}
	}
	return c.Conn.Write(b)
}

// Read resets the count of written bytes: once the response begins, the request is no longer in transit.
func (c *trackedConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.written.Store(0)
	return n, err
}

// abortTransfers closes the connections with a large request in transit, which would delay a step-down or a shutdown.
func (t *trackedStream) abortTransfers() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for c := range t.open {
		if c.written.Load() >= minBandwidth { // at least one second's worth of bytes on the slowest link
			go c.Close() // closing a TLS connection writes to it
		}
	}
}
