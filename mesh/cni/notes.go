package cni

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"

	"github.com/federator/federator/internal/host/files"
	"github.com/federator/federator/mesh/capture"
)

// NotesDirectory is where the daemon leaves notes for the plugin. It has this path on the node and in the daemon's pod.
const NotesDirectory = "/run/federator-cni"

// notes is a directory with a file for each pod that waits for capture, named by its UID.
type notes string

var uidPattern = regexp.MustCompile(`^[0-9a-f-]{36}$`)

func (n notes) read(uid string) (c capture.Config, err error) {
	if !uidPattern.MatchString(uid) {
		return c, fmt.Errorf("expected the UID of a pod, found %.40q", uid)
	}
	text, err := os.ReadFile(filepath.Join(string(n), uid))
	if err == nil {
		err = json.Unmarshal(text, &c)
	}
	return c, err
}

// sync makes the directory have the notes of exactly these pods.
func (n notes) sync(pods map[string]capture.Config) error {
	entries, err := os.ReadDir(string(n))
	errs := []error{err}
	exists := map[string]bool{}
	for _, file := range entries {
		exists[file.Name()] = true
		if _, wanted := pods[file.Name()]; !wanted && uidPattern.MatchString(file.Name()) {
			errs = append(errs, os.Remove(filepath.Join(string(n), file.Name())))
		}
	}
	for uid, config := range pods {
		if exists[uid] || !uidPattern.MatchString(uid) {
			continue
		}
		text, err := json.Marshal(config)
		if err == nil {
			err = files.Replace(filepath.Join(string(n), uid), text, 0o600)
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}
