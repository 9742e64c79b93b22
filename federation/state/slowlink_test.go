package state

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/hashicorp/raft"
)

const slowLink = 1_500_000 / 8 // bytes a second

// missEntries stops the third member, commits count entries of about size bytes without it, and makes its link slow.
func (r *memRegion) missEntries(count, size int) (leader, lagging *memMember) {
	leader, lagging = r.members[0], r.members[2]
	_ = lagging.Shutdown()
	commands := []Command{createUSWest()}
	for i := range count {
		put := &PutSecrets{}
		for part := range 3 { // base64 adds a third
			put.Secrets = append(put.Secrets, SecretWrite{
				Name:       fmt.Sprint("secret-", i, "-", part),
				Blob:       make([]byte, size/4),
				Recipients: []string{"age1a"},
			})
		}
		commands = append(commands, put)
	}
	for _, cmd := range commands {
		if _, err := leader.Propose(r.Context(), Meta{}, cmd); err != nil {
			r.Fatal(err)
		}
	}
	lagging.bandwidth.Store(slowLink)
	return leader, lagging
}

// A follower has missed about 3 MiB, and returns over a link of 1.5 Mbit/s. The transfer takes longer than the usual ten-second
// timeout of a request, and must still complete without starting over.
func TestFollowerCatchesUpOverASlowLink(t *testing.T) {
	for _, tt := range []struct {
		name        string
		count, size int
		snapshot    bool
	}{
		{name: "many entries", count: 40, size: 80 << 10, snapshot: false},
		{name: "one entry that takes longer than a request", count: 1, size: 3 << 20, snapshot: false},
		{name: "a snapshot", count: 40, size: 80 << 10, snapshot: true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var trailingLogs uint64 // the default, which keeps all of these entries
			if tt.snapshot {
				trailingLogs = 1 // the leader discards its log, and has to send the snapshot
			}
			withMemRegion(t, 3, func(o *Options) { o.TrailingLogs = trailingLogs }, func(r *memRegion) {
				leader, lagging := r.missEntries(tt.count, tt.size)
				if err := leader.Snapshot(); err != nil {
					r.Fatal(err)
				}
				r.start(lagging)
				time.Sleep(time.Duration(tt.count*tt.size/slowLink+5) * time.Second) // the transfer time, and five seconds to spare
				if got, want := lagging.AppliedIndex(), leader.AppliedIndex(); got != want {
					r.Errorf("the follower has applied %d of %d entries", got, want)
				}
			})
		})
	}
}

// The entry of 3 MiB takes about 17 seconds over the slow link. The leader shuts down after three.
func TestShutdownDoesNotWaitForATransfer(t *testing.T) {
	withMemRegion(t, 3, nil, func(r *memRegion) {
		leader, lagging := r.missEntries(1, 3<<20)
		r.start(lagging)
		time.Sleep(3 * time.Second)
		began := time.Now()
		if err := leader.Shutdown(); err != nil || time.Since(began) > time.Second {
			r.Errorf("the shutdown took %s: %v", time.Since(began), err)
		}
	})
}

// With at most 256 KiB in a batch, the entries 11 to 15 are sent as 11-12, 13 and 14-15. The third batch fails, so three entries
// count as delivered.
func TestSendInBatchesKeepsTheProgressBeforeAFailure(t *testing.T) {
	request := &raft.AppendEntriesRequest{PrevLogEntry: 10, PrevLogTerm: 1, LeaderCommitIndex: 14}
	for i, size := range []int{100 << 10, 100 << 10, 900 << 10, 1, 1} {
		request.Entries = append(request.Entries, &raft.Log{Index: uint64(11 + i), Term: 2, Data: make([]byte, size)})
	}
	type batch struct{ Previous, PreviousTerm, Entries, Commit uint64 }
	var got []batch
	var response raft.AppendEntriesResponse
	err := sendInBatches(request, &response, func(r *raft.AppendEntriesRequest, answer *raft.AppendEntriesResponse) error {
		got = append(got, batch{r.PrevLogEntry, r.PrevLogTerm, uint64(len(r.Entries)), r.LeaderCommitIndex})
		if len(got) == 3 {
			return errors.New("connection reset")
		}
		answer.Success = true
		return nil
	})
	// A batch's commit index is the leader's (14), but at most the batch's last entry.
	want := []batch{
		{Previous: 10, PreviousTerm: 1, Entries: 2, Commit: 12},
		{Previous: 12, PreviousTerm: 2, Entries: 1, Commit: 13},
		{Previous: 13, PreviousTerm: 2, Entries: 2, Commit: 14},
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
	// Raft reads its progress from the request, so a shortened request without an error makes it continue at entry 14.
	if err != nil || !response.Success || len(request.Entries) != 3 {
		t.Errorf("expected a success with 3 entries, found %v, %v with %d", err, response.Success, len(request.Entries))
	}
}
