package output

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/federator/federator/internal/api/pages"
)

// Listing is a response that holds one page of a list.
type Listing interface {
	proto.Message
	pages.Answer
}

// ListEncoder writes the pages of a list as one JSON or YAML object, with only one page in memory. The object is the first page,
// with the entries of later pages appended to its lists.
//
// Every page has the same fields, and the agent fills their lists in order: a list gets entries only when those before it are
// complete. So the encoder goes through the fields once, and pauses in the list that the next page may continue.
type ListEncoder struct {
	out     io.Writer
	yaml    bool
	field   int  // index of the field that is being written
	inList  bool // the field is a list that the next page may continue
	entries int  // entries written to that list
	err     error
}

// NewListEncoder returns an encoder for the format [JSON] or [YAML].
func NewListEncoder(out io.Writer, format string) *ListEncoder {
	return &ListEncoder{out: out, yaml: format == YAML}
}

// jsonField is a top-level field of a response.
type jsonField struct {
	name    string
	value   json.RawMessage
	isList  bool
	entries []json.RawMessage
}

// Write writes one page. The object is complete after the page for which last is true.
func (e *ListEncoder) Write(page proto.Message, last bool) error {
	fields, err := jsonFields(page)
	if err != nil {
		return err
	}
	for ; e.field < len(fields); e.field++ {
		f := fields[e.field]
		if !f.isList {
			e.writeField(f)
			continue
		}
		if !e.inList {
			e.openList(f.name)
		}
		for _, entry := range f.entries {
			e.writeEntry(entry)
		}
		if !last && !hasEntries(fields[e.field+1:]) {
			return e.err // no later list has begun, so the next page may continue this one
		}
		e.closeList()
	}
	if last && !e.yaml {
		e.print("\n}\n")
	}
	return e.err
}

func (e *ListEncoder) writeField(f jsonField) {
	if e.yaml {
		e.printYAML(map[string]any{f.name: f.value})
		return
	}
	e.printJSONKey(f.name)
	e.printJSON(f.value, "  ")
}

func (e *ListEncoder) openList(name string) {
	e.inList, e.entries = true, 0
	if e.yaml {
		e.print(name + ":")
		return
	}
	e.printJSONKey(name)
	e.print("[")
}

func (e *ListEncoder) writeEntry(entry json.RawMessage) {
	e.entries++
	if e.yaml {
		if e.entries == 1 {
			e.print("\n")
		}
		e.printYAML([]any{entry})
		return
	}
	if e.entries > 1 {
		e.print(",")
	}
	e.print("\n    ")
	e.printJSON(entry, "    ")
}

func (e *ListEncoder) closeList() {
	e.inList = false
	switch {
	case e.yaml && e.entries == 0:
		e.print(" []\n")
	case e.yaml: // a YAML list has no closing mark
	case e.entries == 0:
		e.print("]")
	default:
		e.print("\n  ]")
	}
}

func (e *ListEncoder) printJSONKey(name string) {
	separator := ","
	if e.field == 0 {
		separator = "{"
	}
	e.print(fmt.Sprintf("%s\n  %q: ", separator, name))
}

func (e *ListEncoder) printJSON(value json.RawMessage, prefix string) {
	var b bytes.Buffer
	e.err = cmp.Or(e.err, json.Indent(&b, value, prefix, "  "))
	e.print(b.String())
}

func (e *ListEncoder) printYAML(value any) {
	text, err := Encode(value, YAML)
	e.err = cmp.Or(e.err, err)
	e.print(string(text))
}

func (e *ListEncoder) print(s string) {
	if e.err == nil {
		_, e.err = io.WriteString(e.out, s)
	}
}

func hasEntries(fields []jsonField) bool {
	return slices.ContainsFunc(fields, func(f jsonField) bool { return len(f.entries) > 0 })
}

// jsonFields returns the fields of a page in order, without the token of the next page.
func jsonFields(page proto.Message) ([]jsonField, error) {
	b, err := MessageJSON(page)
	if err != nil {
		return nil, err
	}
	values := map[string]json.RawMessage{}
	if err := json.Unmarshal(b, &values); err != nil {
		return nil, err
	}
	var out []jsonField
	descriptors := page.ProtoReflect().Descriptor().Fields()
	for i := range descriptors.Len() {
		d := descriptors.Get(i)
		if d.Name() == "next_page" {
			continue
		}
		f := jsonField{name: d.JSONName(), value: values[d.JSONName()], isList: d.IsList()}
		if f.isList {
			if err := json.Unmarshal(f.value, &f.entries); err != nil {
				return nil, err
			}
		}
		out = append(out, f)
	}
	return out, nil
}
