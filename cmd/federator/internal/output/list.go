package output

import (
	"cmp"
	"encoding/json"
	"encoding/json/jsontext"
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
	json    *jsontext.Encoder // nil for YAML
	field   int               // index of the field that is being written
	entries int               // entries written to that field, if it is a list
	err     error
}

// NewListEncoder returns an encoder for the format [JSON] or [YAML].
func NewListEncoder(out io.Writer, format string) *ListEncoder {
	e := &ListEncoder{out: out}
	if format != YAML {
		e.json = jsontext.NewEncoder(out, jsontext.WithIndent("  "), jsontext.PreserveRawStrings(true))
	}
	return e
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
	if e.json != nil && e.json.StackDepth() == 0 {
		e.write("", jsontext.BeginObject)
	}
	for ; e.field < len(fields); e.field++ {
		f := fields[e.field]
		for _, entry := range f.entries {
			if e.entries == 0 {
				e.write(f.name+":\n", jsontext.String(f.name), jsontext.BeginArray)
			}
			e.entries++
			e.writeValue([]any{entry}, entry)
		}
		switch {
		case f.isList && !last && !hasEntries(fields[e.field+1:]):
			return e.err // no later list has begun, so the next page may continue this one
		case e.entries > 0:
			e.write("", jsontext.EndArray)
		default:
			e.write("", jsontext.String(f.name))
			e.writeValue(map[string]any{f.name: f.value}, f.value)
		}
		e.entries = 0
	}
	if last {
		e.write("", jsontext.EndObject)
	}
	return e.err
}

// write writes either the text of YAML, or the tokens of JSON.
func (e *ListEncoder) write(text string, tokens ...jsontext.Token) {
	if e.json == nil {
		_, err := io.WriteString(e.out, text)
		e.err = cmp.Or(e.err, err)
		return
	}
	for _, token := range tokens {
		e.err = cmp.Or(e.err, e.json.WriteToken(token))
	}
}

// writeValue is like write, for a value. In YAML, that includes its key or its dash.
func (e *ListEncoder) writeValue(inYAML any, inJSON json.RawMessage) {
	if e.json != nil {
		e.err = cmp.Or(e.err, e.json.WriteValue(jsontext.Value(inJSON)))
		return
	}
	text, err := Encode(inYAML, YAML)
	e.err = cmp.Or(e.err, err)
	e.write(string(text))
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
