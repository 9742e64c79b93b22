package state

import (
	"encoding/json"
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/kindindex"
)

const (
	// maxSpec limits the objects in logs and snapshots. New objects have a lower limit; see [checkPublishable].
	maxSpec       = 256 << 10
	maxObjectName = 256
	maxRegions    = 1000
	maxGeneration = 1 << 62
	// maxHLC is in the year 2116. It leaves room to count up.
	maxHLC = 1 << 62
)

// checkPublishable rejects a command with an object that is too large for other regions, which would break replication to them.
// It runs before a command is proposed, and not when it is applied, because old logs may contain such objects.
func checkPublishable(cmd Command) error {
	if b, ok := cmd.(*batch); ok {
		for _, step := range b.Steps {
			if step.Object == nil {
				continue
			}
			if err := checkPublishable(step.Object); err != nil {
				return err
			}
		}
	}
	withSpec, ok := cmd.(interface { // PutObject and PutSamples; an object's spec is its JSON content
		spec() (object string, bytes int)
	})
	if !ok {
		return nil
	}
	limit := catalog.MaxSpec
	if put, ok := cmd.(*PutObject); ok {
		limit = kindindex.MaxSpec(string(put.Kind)) // some kinds have their own limit
	}
	if object, size := withSpec.spec(); size > limit {
		return ErrInvalid.withf("%s: expected at most %d bytes of JSON, which is what other regions take of an object, found %d; make it smaller", object, limit, size)
	}
	return nil
}

func checkObject(key catalog.ObjectKey, spec json.RawMessage, deleted bool) error {
	limit := max(maxSpec, kindindex.MaxSpec(string(key.Kind)))
	switch {
	case key.Kind == "" || len(key.Kind) > 63 || slices.Contains([]byte(key.Kind), '/'):
		return ErrInvalid.withf("object kind %q: expected a word", key.Kind)
	case key.Name == "" || len(key.Name) > maxObjectName:
		return ErrInvalid.withf("%s: expected a name of 1 to %d bytes", key.Kind, maxObjectName)
	case len(spec) > limit:
		return ErrInvalid.withf("%s: %d bytes exceed the bound of %d", key, len(spec), limit)
	case !deleted && len(spec) == 0:
		return ErrInvalid.withf("%s: expected a spec", key)
	}
	return nil
}
