// Package textfile decodes text files as editors and shells save them.
package textfile

import (
	"bytes"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Decode returns the content of a file as UTF-8 without byte order marks. Notepad writes such a mark, and PowerShell writes
// UTF-16. Files that were concatenated have a mark at the start of a later line.
func Decode(file []byte) []byte {
	text, _, _ := transform.Bytes(unicode.BOMOverride(transform.Nop), file) // it replaces invalid UTF-16, and so cannot fail
	return bytes.ReplaceAll(text, []byte("\n\ufeff"), []byte("\n"))
}
