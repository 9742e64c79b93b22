package textfile

import "testing"

func TestDecode(t *testing.T) {
	for file, want := range map[string]string{
		"":                                  "",
		"a":                                 "a",
		"é\r\n":                             "é\r\n",
		"\ufeffa\n\ufeffb\n":                "a\nb\n",
		"\xff\xfe\xe9\x00\x3d\xd8\x00\xde":  "é\U0001f600",
		"\xfe\xff\x00\xe9":                  "é",
		"\xff\xfea\x00b":                    "a\ufffd",
		"invalid UTF-8 is not hidden: \xfc": "invalid UTF-8 is not hidden: \xfc",
	} {
		if got := string(Decode([]byte(file))); got != want {
			t.Errorf("%q: expected %q, found %q", file, want, got)
		}
	}
}
