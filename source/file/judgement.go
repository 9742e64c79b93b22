package file

import (
	"bytes"
	"crypto/sha256"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/textfile"
	"github.com/federator/federator/source"
)

// judgement is the result of parsing one version of a services file.
type judgement struct {
	digest     [32]byte
	err        error
	noServices bool
	sets       []*catalog.EndpointSet
	// unshared counts the endpoints of the sets, until [Source.share] has replaced them with the published ones.
	unshared int
	// prefixes are the networks of clients.
	prefixes []catalog.ClientPrefix
	// last is the final service of the file, if its last line may be truncated: "10.1.0.1" may
	// become "10.1.0.11". cutPrefix reports the same for the final client network.
	last      catalog.ServiceName
	cutPrefix bool
	// named are the other files that were read, with the digest of what was in them.
	named map[string][32]byte
}

func (j *judgement) empty() bool { return j.digest == [32]byte{} }

func judge(data []byte, digest [32]byte, cluster string, read ReadFile) judgement {
	named := map[string][32]byte{}
	c, err := parse(data, cluster, func(path string) ([]byte, error) {
		content, err := read(path)
		named[path] = sha256.Sum256(content)
		return content, err
	})
	j := judgement{digest: digest, err: err, noServices: c.NoServices, prefixes: c.Prefixes, named: named}
	for _, set := range c.Sets {
		j.sets = append(j.sets, &set) // a copy, so that one set does not keep all others in memory
		j.unshared += len(set.Endpoints)
	}
	if text := textfile.Decode(data); len(text) > 0 && !bytes.ContainsRune([]byte("\n]}\"'"), rune(text[len(text)-1])) {
		j.last, j.cutPrefix = c.lastService, c.endsWithClients
	}
	return j
}

// outdated reports whether a referenced file has changed since it was read.
func (j *judgement) outdated(read ReadFile) bool {
	for path, before := range j.named {
		if now, _ := read(path); before != sha256.Sum256(now) {
			return true
		}
	}
	return false
}

// update returns the Update to send. If the file is unfinished, it leaves out the entry that may be
// truncated, which therefore stays as published.
func (j *judgement) update(unfinished bool) source.Update {
	u := source.Update{Sets: j.sets, Prefixes: j.prefixes, Unfinished: unfinished}
	if !unfinished {
		if j.noServices {
			u.Sets, u.NoServices = nil, noServicesReason
		}
		return u
	}
	if j.cutPrefix {
		u.Prefixes = u.Prefixes[:len(u.Prefixes)-1]
		return u
	}
	if at, ok := source.Find(u.Sets, j.last); ok {
		u.Sets = append(u.Sets[:at:at], u.Sets[at+1:]...)
	}
	return u
}
