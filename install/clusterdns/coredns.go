package clusterdns

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// ServersInCorefile returns the servers to which a Corefile forwards a zone, and whether it has a block or a forward
// plugin for the zone, whoever wrote it.
func ServersInCorefile(text, zone string) (servers []string, found bool) {
	file, err := ParseCorefile(text)
	if err != nil {
		return nil, false
	}
	for _, block := range file.Blocks {
		own := slices.ContainsFunc(block.Keys, func(key string) bool { return isKeyOf(zone)(strings.TrimPrefix(key, "dns://")) })
		found = found || own
		for _, d := range block.Directives {
			if d.Name == "forward" && len(d.Args) > 1 && (sameZone(d.Args[0], zone) || own && d.Args[0] == ".") {
				return d.Args[1:], true
			}
		}
	}
	return nil, found
}

// SharesBlock reports whether a Corefile serves a zone in one block with another zone.
func SharesBlock(text, zone string) bool {
	file, _ := ParseCorefile(text) // an invalid one has no blocks
	return slices.ContainsFunc(file.Blocks, func(b Block) bool { return len(b.Keys) > 1 && slices.ContainsFunc(b.Keys, isKeyOf(zone)) })
}

// imageVersion matches the images of all providers, such as coredns:v1.11.4-eksbuild.2 and coredns:1.9.3@sha256:....
var imageVersion = regexp.MustCompile(`coredns[^/:@]*:v?(1)\.(\d{1,4})\.(\d{1,4})`)

// OldCoreDNS returns the version of an image of CoreDNS that cannot parse the cache plugin of federator's rule, or "".
// "serve_stale DURATION verify" was added in 1.9.2, and "servfail" in 1.9.4.
func OldCoreDNS(image string) string {
	match := imageVersion.FindStringSubmatch(image)
	if match == nil || isAtLeast(match, 9, 4) {
		return ""
	}
	return strings.Join(match[1:], ".")
}

// AcceptsTimeouts reports whether an image is known to be CoreDNS 1.14.5 or later, which has added "read_timeout".
func AcceptsTimeouts(image string) bool {
	match := imageVersion.FindStringSubmatch(image)
	return match != nil && isAtLeast(match, 14, 5)
}

// isAtLeast compares a match of imageVersion with a version 1.MINOR.PATCH.
func isAtLeast(match []string, minor, patch int) bool {
	foundMinor, _ := strconv.Atoi(match[2])
	foundPatch, _ := strconv.Atoi(match[3])
	return foundMinor > minor || foundMinor == minor && foundPatch >= patch
}

// rejection matches what CoreDNS logs if it cannot load a Corefile, when it reloads or when it starts.
var rejection = regexp.MustCompile(`Corefile changed but reload failed|^(plugin/\w+: )?\S+:\d+ - Error during parsing|^plugin/\w+: `)

// Rejection returns the line in which CoreDNS has refused its current Corefile, or "". A CoreDNS that refuses a change
// keeps its previous configuration, so the mistake shows only when its pods restart, and then no name resolves.
func Rejection(log string) (line string) {
	for next := range strings.Lines(log) {
		switch {
		case strings.Contains(next, "Reloading complete"):
			line = ""
		case rejection.MatchString(next):
			line = strings.TrimSpace(next)
		}
	}
	return line
}
