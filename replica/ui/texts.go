package ui

import (
	"regexp"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protopath"
	"google.golang.org/protobuf/reflect/protorange"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/federator/federator/internal/problem"
	"github.com/federator/federator/internal/problem/plainerror"
)

// problemTitles returns the title of each code.
func problemTitles() map[string]string {
	titles := map[string]string{}
	for _, d := range problem.All() {
		titles[d.Code] = d.Title
	}
	return titles
}

// errorField matches the full names of the fields in which a replica quotes errors. What users have written stays as it is.
var errorField = regexp.MustCompile(`(error|\.found|\.note|\.gaps|\.Gap\.reason|\.Reason\.text|\.address_problems)$`)

// rewriteErrors puts the raw errors in a message into plain words.
func rewriteErrors(m proto.Message) {
	_ = protorange.Range(m.ProtoReflect(), func(p protopath.Values) error { // it returns only the errors of this function
		last := p.Index(-1)
		text, isText := last.Value.Interface().(string)
		if !isText || !plainerror.MayHave(text) {
			return nil
		}
		field := last.Step.FieldDescriptor()
		if field == nil { // an element of a list or a map
			field = p.Index(-2).Step.FieldDescriptor()
		}
		if !errorField.MatchString(string(field.FullName())) {
			return nil
		}
		replaced := protoreflect.ValueOfString(plainerror.Rewrite(text))
		switch parent := p.Index(-2).Value; last.Step.Kind() {
		case protopath.FieldAccessStep:
			parent.Message().Set(last.Step.FieldDescriptor(), replaced)
		case protopath.ListIndexStep:
			parent.List().Set(last.Step.ListIndex(), replaced)
		case protopath.MapIndexStep:
			parent.Map().Set(last.Step.MapIndex(), replaced)
		}
		return nil
	})
}
