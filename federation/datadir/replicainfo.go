package datadir

import (
	"fmt"
	"net"
	"regexp"
	"strings"

	"github.com/federator/federator/internal/host/files"
	"github.com/federator/federator/internal/textfile"
)

// addressField matches the address fields of replica.json, including likely misspellings.
var addressField = regexp.MustCompile(`(?i)"((peer|gossip|dns)[_-]?ad\w*)"\s*:\s*"([^"]*)"`)

// decodeReplicaInfo decodes replica.json. Operators edit its addresses by hand, so these are checked
// here, where the line is still known. Other unknown fields are ignored, because a newer build
// may have written them.
func decodeReplicaInfo(text []byte, info *ReplicaInfo) error {
	text = textfile.Decode(text)
	if err := files.DecodeJSON(text, info); err != nil {
		return err
	}
	for _, at := range addressField.FindAllSubmatchIndex(text, -1) {
		// at has the start and end of the whole match, and then of each of the three groups.
		key, kind, address := string(text[at[2]:at[3]]), string(text[at[4]:at[5]]), string(text[at[6]:at[7]])
		if want := strings.ToLower(kind) + "Address"; !strings.EqualFold(key, want) {
			return fmt.Errorf("line %d: unknown field %q, expected %q", files.LineAt(text, at[0]), key, want)
		}
		if address != "" && !isHostPort(address) {
			return fmt.Errorf("line %d: %s: expected HOST:PORT, found %q", files.LineAt(text, at[0]), key, address)
		}
	}
	return nil
}

func isHostPort(address string) bool {
	_, port, err := net.SplitHostPort(address)
	if err == nil {
		_, err = net.LookupPort("tcp", port) // init accepts the name of a service, too
	}
	return err == nil
}
