// Package podrecovery recovers a region on Kubernetes, for "federator region recover --context".
//
// A recovery needs the disk of a stopped replica, which only the replica's own pod can reach. So the command stores a [Request]
// on each disk, through pods/exec. The replica sees it and exits, and carries it out when its container starts again. The pod
// is not deleted, so this also works without persistent volumes.
//
// The survivor is recovered first. The other pods empty their disks only once it leads, and then join like new pods.
package podrecovery

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/federator/federator/internal/host/files"
)

// Action is what a pod does with its disk.
type Action string

const (
	// Survive makes the replica the only member of its region.
	Survive Action = "survive"
	// Discard empties the disk.
	Discard Action = "discard"
)

// Request is stored in a pod's data directory.
type Request struct {
	// DiskID names the replica that the request is for. A pod that has joined again since has another one.
	DiskID string `json:"diskID"`
	// ID distinguishes a new run of the command from one that asks for the result.
	ID     string `json:"id"`
	Action Action `json:"action"`
	Done   bool   `json:"done,omitempty"`
	// Error says why the action failed.
	Error string `json:"error,omitempty"`
}

func pathIn(dataDir string) string { return filepath.Join(dataDir, "recovery.json") }

// Load returns the last request of a data directory, or nil.
func Load(dataDir string) (*Request, error) {
	text, err := os.ReadFile(pathIn(dataDir))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	r := &Request{}
	if err := json.Unmarshal(text, r); err != nil {
		return nil, fmt.Errorf("%s: %w", pathIn(dataDir), err)
	}
	return r, nil
}

// Store replaces the request of a data directory.
func (r *Request) Store(dataDir string) error {
	text, err := json.Marshal(r)
	if err != nil {
		return err
	}
	return files.Replace(pathIn(dataDir), text, 0o600)
}

// Submit stores a request, unless it is stored already, and returns its state. Both are JSON.
func Submit(dataDir, request string) (state []byte, err error) {
	r := &Request{}
	if err := json.Unmarshal([]byte(request), r); err != nil || r.ID == "" || (r.Action != Survive && r.Action != Discard) {
		return nil, fmt.Errorf("expected a request of federator region recover --context, found %.200q", request)
	}
	if stored, err := Load(dataDir); err == nil && stored != nil && stored.ID == r.ID {
		return json.Marshal(stored)
	}
	if err := r.Store(dataDir); err != nil {
		return nil, err
	}
	return json.Marshal(r)
}
