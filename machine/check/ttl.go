package check

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"time"

	"github.com/federator/federator/internal/host/files"
	"github.com/federator/federator/internal/textfile"
)

// timestampSlack allows for file systems whose timestamps lag behind the clock by a tick of the kernel.
const timestampSlack = 20 * time.Millisecond

// maxTTLFile limits what is read of the file of a TTL check, in bytes.
const maxTTLFile = 64 << 10

// ttl is a check that the program renews by modifying a file.
//
// The age of the file is used only when the check first sees it. After that, a change of its modification
// time is a renewal, and is timed with the monotonic clock. A step of the wall clock therefore changes nothing.
type ttl struct {
	path  string
	ttl   time.Duration
	since time.Time

	looked   bool
	modified time.Time
	renewed  time.Time // zero if it was never renewed
}

func (t *ttl) check(now time.Time) error {
	first := !t.looked
	t.looked = true
	info, err := os.Stat(t.path)
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%s does not exist; the program must touch it every %v", t.path, t.ttl)
	}
	if err != nil {
		return err
	}
	switch modified := info.ModTime(); {
	case modified.Equal(t.modified):
	case !first:
		t.renewed = now
	case modified.After(t.since.Add(-timestampSlack)):
		t.renewed = now.Add(-max(0, now.Sub(modified)))
	}
	t.modified = info.ModTime()
	if t.renewed.IsZero() || now.Sub(t.renewed) > t.ttl {
		return fmt.Errorf("the program has not touched %s within %v", t.path, t.ttl)
	}
	// A file that cannot be read, such as one that only its owner may read, still renews the check.
	content, _ := files.Read(t.path, maxTTLFile)
	if text := strings.TrimSpace(string(textfile.Decode(content))); strings.HasPrefix(strings.ToLower(text), "fail") {
		return fmt.Errorf("the program reports %.200q", text)
	}
	return nil
}
