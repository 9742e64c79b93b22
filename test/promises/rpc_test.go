package promises

import (
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	_ "github.com/federator/federator/internal/api/pb"
)

func TestCallsAndTheirFieldsStay(t *testing.T) {
	var present []string
	protoregistry.GlobalFiles.RangeFilesByPackage("federator.v1", func(f protoreflect.FileDescriptor) bool {
		present = append(present, services(f.Services())...)
		present = append(present, enums(f.Enums())...)
		present = append(present, messages(f.Messages())...)
		return true
	})
	List{
		Path:   "released/rpc.txt",
		Remedy: "keep it in the .proto file with its number, mark it [deprecated = true], and go on answering; what is new gets a new name and number",
	}.Keep(t, present)
}

func services(all protoreflect.ServiceDescriptors) (lines []string) {
	for i := range all.Len() {
		for j := range all.Get(i).Methods().Len() {
			m := all.Get(i).Methods().Get(j)
			lines = append(lines, fmt.Sprintf("%s: call(%s%s) %s%s", m.FullName(), stream(m.IsStreamingClient()), m.Input().FullName(), stream(m.IsStreamingServer()), m.Output().FullName()))
		}
	}
	return lines
}

func stream(is bool) string {
	if is {
		return "stream "
	}
	return ""
}

func enums(all protoreflect.EnumDescriptors) (lines []string) {
	for i := range all.Len() {
		for j := range all.Get(i).Values().Len() {
			v := all.Get(i).Values().Get(j)
			lines = append(lines, fmt.Sprintf("%s.%s: %d", all.Get(i).FullName(), v.Name(), v.Number()))
		}
	}
	return lines
}

func messages(all protoreflect.MessageDescriptors) (lines []string) {
	for i := range all.Len() {
		m := all.Get(i)
		for j := range m.Fields().Len() {
			lines = append(lines, field(m.Fields().Get(j)))
		}
		lines = append(lines, enums(m.Enums())...)
		lines = append(lines, messages(m.Messages())...)
	}
	return lines
}

func field(f protoreflect.FieldDescriptor) string {
	kind := f.Kind().String()
	if m := f.Message(); m != nil {
		kind = string(m.FullName())
	} else if e := f.Enum(); e != nil {
		kind = string(e.FullName())
	}
	line := []string{string(f.FullName()) + ":", fmt.Sprint(f.Number()), f.Cardinality().String(), kind}
	if one := f.ContainingOneof(); one != nil {
		line = append(line, "oneof", string(one.Name()))
	}
	return strings.Join(line, " ")
}
