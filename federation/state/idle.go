package state

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/federator/federator/internal/wait"
)

const (
	// A follower gets a heartbeat heartbeatsPerTimeout times within [Timing].Heartbeat. One is overdue if it is lateHeartbeat late.
	heartbeatsPerTimeout = 3
	lateHeartbeat        = 20 * time.Millisecond
	// maxHold is the longest time for which a request is held back.
	maxHold = time.Second
)

// idleTransport reduces the Raft traffic of an idle region, by delaying the leader's redundant requests.
//
// hashicorp/raft sends each follower up to ten heartbeats within its election timeout, at random times. Waking up for them is most
// of an idle replica's CPU time, and three are enough. So each heartbeat waits for the next tick that the replica's loops share.
//
// Apart from its heartbeats, hashicorp/raft sends the commit index to each follower every 50 to 100 ms, whether it has
// changed or not. A longer CommitTimeout would delay every write on the followers. So once a follower has confirmed that
// the whole log is committed, the next such request waits here. It is delayed, not dropped, so the leader gets a real answer.
//
// The wait must end as soon as any of these happens:
//   - The log grows. Raft replicates the new entries on the goroutine that waits here.
//   - A heartbeat is overdue. The follower may have restarted, and then needs the commit index. Or the heartbeat's
//     connection has lost a packet, and the request prevents an election because it takes another connection.
//   - The leadership ends. Raft stops its heartbeats only when that goroutine has returned.
//
// It also splits large requests into batches for slow links, and abandons the remaining batches when the leadership ends.
type idleTransport struct {
	*voteTransport
	running *wait.Clock
	every   time.Duration // the interval between heartbeats

	mu        sync.Mutex
	lastIndex uint64        // of the log, or 0 after the leadership has ended
	ended     chan struct{} // closed and replaced whenever a leadership ends
	followers map[raft.ServerID]*contact
}

// contact holds a follower's latest responses.
type contact struct {
	// term and committed are those of the last request, if it had no entries and the follower has accepted it.
	term, committed uint64
	// lastHeartbeat is when the follower last accepted a heartbeat. overdue fires when the next one is overdue.
	lastHeartbeat time.Time
	overdue       *time.Timer
	// release is closed to end the wait of a request. It is nil while none waits.
	release chan struct{}
}

func newIdleTransport(t *voteTransport, o *Options) *idleTransport {
	return &idleTransport{
		voteTransport: t,
		running:       o.Running,
		every:         min(o.Timing.Heartbeat, o.Timing.Lease, defaultHeartbeat) / heartbeatsPerTimeout,
		ended:         make(chan struct{}),
		followers:     map[raft.ServerID]*contact{},
	}
}

// AppendEntries sends entries, the commit index or a heartbeat; see raft.Transport.
func (t *idleTransport) AppendEntries(
	id raft.ServerID, target raft.ServerAddress, request *raft.AppendEntriesRequest, response *raft.AppendEntriesResponse,
) error {
	var wasHeld bool
	if isHeartbeat(request) {
		wasHeld = t.holdHeartbeat(id)
	} else {
		wasHeld = t.hold(id, request)
	}
	if wasHeld && t.hasLostLeadership() {
		// Repeat the follower's last answer. Raft would log a rejection or an error, and has no use for either.
		*response = raft.AppendEntriesResponse{Term: request.Term, LastLog: request.PrevLogEntry, Success: true}
		return nil
	}
	batches := 0
	err := sendInBatches(request, response, func(batch *raft.AppendEntriesRequest, answer *raft.AppendEntriesResponse) error {
		batches++
		if batches > 1 && t.hasLostLeadership() {
			return raft.ErrLeadershipLost
		}
		return t.voteTransport.AppendEntries(id, target, batch, answer)
	})
	t.recordResponse(id, request, err == nil && response.Success)
	return err
}

// isHeartbeat recognizes the heartbeats of hashicorp/raft, which carry no log position.
func isHeartbeat(r *raft.AppendEntriesRequest) bool {
	return r.PrevLogEntry == 0 && r.LeaderCommitIndex == 0 && len(r.Entries) == 0
}

// holdHeartbeat waits for the next tick, and reports whether it has waited. It does not if that would make the heartbeat overdue, as
// after a failure.
func (t *idleTransport) holdHeartbeat(id raft.ServerID) bool {
	t.mu.Lock()
	tick, ended, c := t.running.UntilPoll(t.every), t.ended, t.followers[id]
	mayWait := c != nil && t.lastIndex > 0 && time.Since(c.lastHeartbeat)+tick < t.every+lateHeartbeat
	t.mu.Unlock()
	if !mayWait {
		return false
	}
	select {
	case <-time.After(tick):
	case <-ended:
	}
	return true
}

// isOnlyCommit reports whether a request says no more than that the follower's whole log is committed.
func isOnlyCommit(r *raft.AppendEntriesRequest) bool {
	return r.PrevLogEntry > 0 && r.LeaderCommitIndex == r.PrevLogEntry && len(r.Entries) == 0
}

// hold waits while a request is of no use to the follower, and reports whether it has waited.
func (t *idleTransport) hold(id raft.ServerID, r *raft.AppendEntriesRequest) bool {
	t.mu.Lock()
	c := t.followers[id]
	repeats := c != nil && isOnlyCommit(r) && r.Term == c.term && r.PrevLogEntry == c.committed
	atEndOfLog := r.PrevLogEntry == t.lastIndex
	if !repeats || !atEndOfLog || time.Since(c.lastHeartbeat) >= t.every+lateHeartbeat {
		t.mu.Unlock()
		return false
	}
	release := make(chan struct{})
	c.release = release
	t.mu.Unlock()
	select {
	case <-release:
	case <-c.overdue.C:
	case <-time.After(maxHold):
	}
	return true
}

func (t *idleTransport) hasLostLeadership() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.lastIndex == 0
}

func (t *idleTransport) recordResponse(id raft.ServerID, r *raft.AppendEntriesRequest, accepted bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	c := t.followers[id]
	if c == nil {
		c = &contact{overdue: time.NewTimer(t.every + lateHeartbeat)}
		t.followers[id] = c
	}
	switch {
	case accepted && isHeartbeat(r):
		c.lastHeartbeat = time.Now()
		c.overdue.Reset(t.every + lateHeartbeat)
	case accepted && isOnlyCommit(r):
		c.term = r.Term
		c.committed = r.PrevLogEntry
	default: // the request had entries or failed, so the next one must not be held back
		c.forget()
	}
}

// forget ends the wait of a request, and lets the next one pass.
func (c *contact) forget() {
	c.committed = 0
	if c.release != nil {
		close(c.release)
		c.release = nil
	}
}

// setLastIndex records the last index of the log, and ends all waits.
func (t *idleTransport) setLastIndex(index uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.lastIndex = index
	for _, c := range t.followers {
		c.forget()
	}
	clear(t.followers)
}

// endLeadership ends all waits, and lets no further request wait until the log grows.
func (t *idleTransport) endLeadership() {
	t.setLastIndex(0)
	t.mu.Lock()
	defer t.mu.Unlock()
	close(t.ended)
	t.ended = make(chan struct{})
}

// announcedLog calls grows before it stores new entries. That releases the requests that [idleTransport] holds back, so their round
// trip overlaps with the disk write.
type announcedLog struct {
	raft.LogStore
	grows func(last uint64)
}

// StoreLog stores one entry.
func (l announcedLog) StoreLog(entry *raft.Log) error { return l.StoreLogs([]*raft.Log{entry}) }

// StoreLogs stores entries.
func (l announcedLog) StoreLogs(entries []*raft.Log) error {
	if len(entries) > 0 {
		l.grows(entries[len(entries)-1].Index)
	}
	return l.LogStore.StoreLogs(entries)
}
