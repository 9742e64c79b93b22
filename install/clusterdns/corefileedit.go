package clusterdns

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"strings"

	"github.com/federator/federator/internal/lists"
)

// The marker lines around federator's block.
const (
	begin = "# BEGIN federator.dev"
	end   = "# END federator.dev"
	// addedNewline is appended to the first marker if the file had no final newline, so that Remove
	// can restore that.
	addedNewline = " (the end of the line before is ours, too)"
)

// Stub is a stub domain: a zone whose queries CoreDNS forwards to other servers, here the replicas.
type Stub struct {
	Zone string
	// Port is the block's port, in the form that [Corefile.Port] returns. Empty means 53.
	Port string
	// To are the addresses of its servers.
	To []netip.Addr
	// HasTimeouts requires a CoreDNS for which [AcceptsTimeouts] is true.
	HasTimeouts bool
}

// staleCache keeps names resolving while no replica answers, and otherwise caches as briefly as CoreDNS allows.
//
//   - "cache 1" keeps an answer for one second instead of CoreDNS's minimum of five. There is no "prefetch", because clients
//     would keep the old answer while a replica holds back the new one for a region in doubt.
//   - "denial" lowers the minimum for negative answers to 0, which is the TTL of those that an export would change. CoreDNS would
//     otherwise prefer such an answer to a newer address. 9984 is the default capacity.
//   - "serve_stale 1h verify" asks a replica first after that second, and uses the old answer only if that fails. It covers
//     the other negative answers too, which matters because resolvers wait for both A and AAAA.
//   - "servfail 0" caches no failure, because a cached failure would take the place of the old answer.
const staleCache = `    cache 1 {
        denial 9984 1 0
        serve_stale 1h verify
        servfail 0
    }
`

// timeouts are the options of the forward plugin with which no lookup waits a second for replicas that are down. Without them,
// each attempt takes 2 s. That holds even for a closed port, because Linux reports only a few of those a second.
const timeouts = ` {
        read_timeout 250ms
        max_connect_attempts 3
        failfast_all_unhealthy_upstreams
    }`

// Block returns the stub's server block.
func (s Stub) Block() string {
	to := lists.Strings(s.To)
	forward := strings.Join(to, " ")
	if s.HasTimeouts {
		forward += timeouts
	}
	return fmt.Sprintf("%s:%s {\n    errors\n%s    forward . %s\n}\n", s.Zone, cmp.Or(s.Port, standardPort), staleCache, forward)
}

func (s Stub) validate() error {
	if s.Zone == "" || strings.ContainsAny(s.Zone, " \t\r\n{}\"#,:/()") || strings.ToLower(s.Zone) != s.Zone || strings.HasSuffix(s.Zone, ".") {
		return fmt.Errorf("zone %q: expected a name such as clusterset.local", s.Zone)
	}
	if s.Port != "" && !port.MatchString(s.Port) {
		return fmt.Errorf("port %q: expected a number, or an environment variable", s.Port)
	}
	if len(s.To) == 0 {
		return errors.New("expected the address of a server for the zone")
	}
	return nil
}

// AddToCorefile returns the text with the stub added. An existing marked block is replaced in place.
func AddToCorefile(text string, s Stub) (string, error) {
	if err := s.validate(); err != nil {
		return "", err
	}
	without, err := cut(text)
	if err != nil {
		return "", err
	}
	file, err := ParseCorefile(without.text)
	if err != nil {
		return "", fmt.Errorf("cannot parse the Corefile: %w", err)
	}
	if err := file.taken(s.Zone); err != nil {
		return "", err
	}
	marker, newline := begin, ""
	if before := without.text[:without.at]; before != "" && !strings.HasSuffix(before, "\n") {
		marker, newline = begin+addedNewline, "\n"
	}
	added := without.text[:without.at] + newline + marker + "\n" + s.Block() + end + "\n" + without.text[without.at:]
	if _, err := ParseCorefile(added); err != nil {
		return "", fmt.Errorf("the Corefile would be invalid after adding the zone: %w", err)
	}
	return added, nil
}

// RemoveFromCorefile returns the text without the marked block. All other bytes are unchanged.
func RemoveFromCorefile(text string) (string, error) {
	without, err := cut(text)
	return without.text, err
}

// Marked reports whether the text contains the marked block.
func Marked(text string) bool { return strings.Contains(text, begin) }

// remainder is a text without the marked block, and the offset at which the block was or would be.
type remainder struct {
	text string
	at   int
}

// cut removes the marked block.
func cut(text string) (remainder, error) {
	var starts, ends []int
	newlineWasAdded := false
	at := 0
	for line := range strings.Lines(text) {
		switch strings.TrimRight(line, "\r\n") {
		case begin:
			starts = append(starts, at)
		case begin + addedNewline:
			starts = append(starts, at)
			newlineWasAdded = true
		case end:
			ends = append(ends, at+len(line))
		}
		at += len(line)
	}
	if len(starts) == 0 && len(ends) == 0 {
		return remainder{text, len(text)}, nil
	}
	if len(starts) != 1 || len(ends) != 1 || ends[0] <= starts[0] {
		return remainder{}, fmt.Errorf("expected one line %q and one %q after it, found %d and %d: "+
			"the marker lines were edited; restore or remove them manually", begin, end, len(starts), len(ends))
	}
	from := starts[0]
	if newlineWasAdded && from > 0 && ends[0] == len(text) { // remove the added newline, unless text now follows the block
		from--
	}
	return remainder{text[:from] + text[ends[0]:], from}, nil
}

// Taken returns an error that wraps [ErrTaken] if the text configures the zone outside the marked block.
func Taken(text, zone string) error {
	without, err := cut(text)
	if err != nil {
		return err
	}
	file, err := ParseCorefile(without.text)
	if err != nil {
		return err
	}
	return file.taken(zone)
}

// Diff formats the difference between two texts like diff -u, with three lines of context. The
// texts must differ in only one range of lines.
func Diff(before, after string) string {
	a, b := strings.SplitAfter(before, "\n"), strings.SplitAfter(after, "\n")
	samePrefix := 0
	for samePrefix < len(a) && samePrefix < len(b) && a[samePrefix] == b[samePrefix] {
		samePrefix++
	}
	sameSuffix := 0
	for sameSuffix < len(a)-samePrefix && sameSuffix < len(b)-samePrefix && a[len(a)-1-sameSuffix] == b[len(b)-1-sameSuffix] {
		sameSuffix++
	}
	if samePrefix == len(a) && samePrefix == len(b) {
		return ""
	}
	var out strings.Builder
	write := func(mark string, lines []string) {
		for _, l := range lines {
			if l != "" {
				out.WriteString(mark + strings.TrimSuffix(l, "\n") + "\n")
			}
		}
	}
	write("  ", a[max(0, samePrefix-3):samePrefix])
	write("- ", a[samePrefix:len(a)-sameSuffix])
	write("+ ", b[samePrefix:len(b)-sameSuffix])
	write("  ", a[len(a)-sameSuffix:min(len(a), len(a)-sameSuffix+3)])
	return out.String()
}
