package state

import (
	"path/filepath"
	"runtime/debug"
	"time"

	"go.etcd.io/bbolt"

	"github.com/federator/federator/internal/host/files"
)

// Used reports whether a directory holds the log of a replica that has taken part in Raft,
// which is so if a term is stored. It is false for a missing log, and for one that a full disk
// left uninitialized. An unreadable log counts as used, so that [Open] reports the error.
func Used(dir string) (used bool) {
	path := filepath.Join(dir, logFile)
	if uninitialized, err := files.Unbegun(path); err != nil {
		return true
	} else if uninitialized {
		return false
	}
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true)) // reading a truncated, memory-mapped file must not crash the process
	defer func() {
		if recover() != nil {
			used = true // the log is unreadable
		}
	}()
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{ReadOnly: true, Timeout: time.Second})
	if err != nil {
		return true
	}
	defer db.Close()
	err = db.View(func(tx *bbolt.Tx) error {
		terms := tx.Bucket([]byte("conf")) // raft-boltdb defines the bucket name, and Raft the key
		used = terms != nil && terms.Get([]byte("CurrentTerm")) != nil
		return nil
	})
	return used || err != nil
}
