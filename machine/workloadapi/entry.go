package workloadapi

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/host/accounts"
	"github.com/federator/federator/internal/yamlfile"
)

// MaxEntries limits the identities of one socket. Each is renewed, and audited, whether it is used or not.
const MaxEntries = 100

// Entry gives an identity to the processes that match all of its lists. An empty list matches every
// process.
type Entry struct {
	// Namespace and Account are the identity within the trust domain.
	Namespace, Account string
	UIDs, GIDs         []int
	Paths              []string
}

func (e Entry) matches(c caller) bool {
	return (len(e.UIDs) == 0 || slices.Contains(e.UIDs, c.uid)) &&
		(len(e.GIDs) == 0 || slices.Contains(e.GIDs, c.gid)) &&
		(len(e.Paths) == 0 || slices.ContainsFunc(e.Paths, c.runs))
}

// selectors are an entry as it is written.
type selectors struct {
	Users  []string `json:"users"`
	Groups []string `json:"groups"`
	Paths  []string `json:"paths"`
}

// ParseEntries reads a file of entries, and looks its users and groups up on this machine.
func ParseEntries(data []byte) ([]Entry, error) {
	documents, err := yamlfile.Documents(data, yamlfile.Form[selectors]{
		Kind: "Workload", One: "workload", Many: "workloads",
		Validate: func(name string, s selectors) []error { _, errs := s.entry(name); return errs },
	})
	if err != nil {
		return nil, err
	}
	if len(documents) > MaxEntries {
		return nil, fmt.Errorf("expected at most %d workloads, found %d; serve the others on a second socket", MaxEntries, len(documents))
	}
	var entries []Entry
	for _, d := range documents {
		e, errs := d.Spec.entry(d.Name)
		if len(errs) > 0 { // a user was removed just now
			return nil, errors.Join(errs...)
		}
		entries = append(entries, e)
	}
	return entries, nil
}

func (s selectors) entry(name string) (e Entry, errs []error) {
	const maxSelectors = 64
	if n := len(s.Users) + len(s.Groups) + len(s.Paths); n > maxSelectors {
		return e, []error{fmt.Errorf("expected at most %d users, groups and paths, found %d", maxSelectors, n)}
	}
	if strings.Count(name, "/") != 1 || catalog.ValidateIdentities(name) != nil {
		errs = append(errs, fmt.Errorf("name %.100q: expected NAMESPACE/ACCOUNT, for example shop/checkout", name))
	}
	e.Namespace, e.Account, _ = strings.Cut(name, "/")
	if len(s.Users)+len(s.Groups) == 0 {
		errs = append(errs, errors.New("expected users or groups, found neither; a path alone proves nothing, because any user may run a program"))
	}
	if slices.ContainsFunc([][]string{s.Users, s.Groups, s.Paths}, func(list []string) bool { return list != nil && len(list) == 0 }) {
		errs = append(errs, errors.New("expected at least one entry in each list, found an empty one; omit the list to match every process"))
	}
	for _, name := range s.Users {
		id, err := accounts.UID(name)
		e.UIDs, errs = append(e.UIDs, id), append(errs, err)
	}
	for _, name := range s.Groups {
		id, err := accounts.GID(name)
		e.GIDs, errs = append(e.GIDs, id), append(errs, err)
	}
	for _, path := range s.Paths {
		e.Paths = append(e.Paths, path)
		if !filepath.IsAbs(path) {
			errs = append(errs, fmt.Errorf("path %.100q: expected an absolute path", path))
		}
	}
	return e, slices.DeleteFunc(errs, func(err error) bool { return err == nil })
}
