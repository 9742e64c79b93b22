package files

import (
	"strings"
	"testing"
)

func TestAMistakeInJSONIsReportedWithItsLine(t *testing.T) {
	for text, want := range map[string][]string{
		"{\n \"a\": \"x\"\n \"n\": 1\n}":      {"line 3:", "comma is probably missing on line 2"},
		"{\n \"a\": \"x\",\n \"n\": 1,\n}":    {"line 4:", "remove the last comma on line 3"},
		"{\n // moved\n \"a\": \"x\"\n}":      {"line 2:", "no comments"},
		"{\n \"a\": \"x,\n \"n\": 1\n}":       {"line 2:"},
		"{\n \"a\": \"x\",\n \"n\": \"1\"\n}": {"line 3:", "field n: expected int, found a JSON string"},
		"{\n \"a\": \"x\"\n":                  {"line 2:", "closing bracket"},
		"\n":                                  {"the file is empty"},
		"\ufeff{\r\n \"a\": \"x\"\r\n}\r\n":   nil,
	} {
		var into struct {
			A string `json:"a"`
			N int    `json:"n"`
		}
		err := DecodeJSON([]byte(text), &into)
		if (err == nil) != (want == nil) {
			t.Errorf("%q: expected %q, found %v", text, want, err)
			continue
		}
		for _, words := range want {
			if !strings.Contains(err.Error(), words) {
				t.Errorf("%q: expected %q, found %v", text, words, err)
			}
		}
	}
}

func FuzzDecodeJSON(f *testing.F) {
	f.Add([]byte("{\n \"a\": [1,]\n}"))
	f.Fuzz(func(_ *testing.T, text []byte) {
		var into struct{ A []int }
		_ = DecodeJSON(text, &into)
	})
}
