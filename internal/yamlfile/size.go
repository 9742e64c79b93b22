package yamlfile

import "fmt"

const (
	// MaxPlainItems limits the list items of a file that have no "key: value" pair. The longest
	// valid list is that of the 200,000 targets of a Prometheus file.
	MaxPlainItems = 250_000

	// A file may have freeMarks marks, or one for every bytesPerMark bytes if that is more. Compact files
	// of services have one in about six bytes.
	freeMarks    = 100_000
	bytesPerMark = 4
)

// CheckSize returns a [Mistakes] if a file has many more values than a valid file of its size.
//
// It does not parse the file, but counts marks: the punctuation without which no value or comment
// can begin. It also counts such punctuation in strings, which is too rare to reach a limit.
func CheckSize(data []byte) error {
	if len(data) <= freeMarks {
		return nil
	}
	marks, plainItems, hasKey := 0, 0, false
	for i, c := range data {
		switch {
		case c == '[' || c == '{' || c == '#':
			marks++
		case c == ':' && (endsWord(data, i) || i > 0 && data[i-1] == '"'):
			marks++
			hasKey = true
		case c == ',' || (c == '-' || c == '?') && endsWord(data, i):
			marks++
			if !hasKey {
				plainItems++
			}
			hasKey = false
		}
	}
	switch most := max(freeMarks, len(data)/bytesPerMark); {
	case plainItems > MaxPlainItems:
		return refusal(0, fmt.Sprintf("the file has about %d list items, and the limit is %d; split it", plainItems, MaxPlainItems))
	case marks > most:
		return refusal(0, fmt.Sprintf("the file has about %d values, and the limit for its size is %d; split it", marks, most))
	}
	return nil
}

// endsWord reports whether white space may follow the byte at i. That includes the line breaks of Unicode.
func endsWord(data []byte, i int) bool {
	return i+1 == len(data) || data[i+1] <= ' ' || data[i+1] > '~'
}
