package file

import (
	"fmt"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/yamlfile"
)

// reader reads the nodes of a services file.
type reader struct {
	*yamlfile.Reader
	endpoints int
	read      ReadFile
	// authorities are the certificates of the files that were read, by path.
	authorities map[string]authorities
}

func newReader(read ReadFile) *reader {
	return &reader{Reader: yamlfile.NewReader(maxMistakes), read: read, authorities: map[string]authorities{}}
}

func (r *reader) scalar(n *yaml.Node, at string) string {
	s, _ := r.Scalar(n, at)
	return s
}

func (r *reader) label(n *yaml.Node, at, what string) string {
	return yamlfile.Parsed(r.Reader, n, at, func(s string) (string, error) { return s, catalog.ValidateLabel(what, s) })
}

func (r *reader) duration(n *yaml.Node, at string, low, high time.Duration) time.Duration {
	return yamlfile.Parsed(r.Reader, n, at, func(s string) (time.Duration, error) {
		d, err := time.ParseDuration(s)
		if err != nil || d < low || d > high {
			return 0, fmt.Errorf("%s: expected a duration from %v to %v, for example 2s, found %q", at, low, high, yamlfile.Clip(s))
		}
		return d, nil
	})
}
