package yamlfile

import (
	"bytes"
	"slices"
	"strings"
)

// Unreadable recognizes a file that is not UTF-8 YAML text, such as an archive or a web page, and
// returns advice. Otherwise it returns "".
func Unreadable(data []byte) string {
	begins := func(with ...string) bool {
		return slices.ContainsFunc(with, func(s string) bool { return bytes.HasPrefix(data, []byte(s)) })
	}
	const longest = 256 // of what a web page begins with
	head := strings.ToLower(string(bytes.TrimSpace(data[:min(len(data), longest)])))
	switch {
	case hasUTF16Mark(data) || len(data) > 1 && (data[0] == 0) != (data[1] == 0):
		return "the file is UTF-16: save it as UTF-8"
	case begins("\x1f\x8b", "PK\x03\x04", "BZh", "\xfd7zXZ", "\x28\xb5\x2f\xfd"):
		return "the file is compressed: unpack it first"
	case strings.HasPrefix(head, "<!doctype html") || strings.HasPrefix(head, "<html"):
		return "this is a web page: download the file itself, which code hosting sites offer as \"raw\""
	}
	return ""
}

func hasUTF16Mark(data []byte) bool {
	return bytes.HasPrefix(data, []byte("\xff\xfe")) || bytes.HasPrefix(data, []byte("\xfe\xff"))
}
