package state

import (
	"encoding"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/federator/federator/catalog/raftprotocol"
)

// The fields of protocol 1 are compared with a list that must never change. During an upgrade, an older replica applies the
// commands of a newer leader, and halts at a field that it does not know.
//
// Newer fields have a list for each protocol. A command that sets such a field must require that protocol.
func TestCommandFieldsMatchTheirProtocol(t *testing.T) {
	released := readFieldList(t, "testdata/protocol-1-fields.txt")
	addedLater := map[string]bool{}
	for _, protocol := range []int{
		raftprotocol.Affinity, raftprotocol.Properties, raftprotocol.CheckDetails, raftprotocol.Identities,
		raftprotocol.Traffic, raftprotocol.Networks, raftprotocol.Sidecars, raftprotocol.Machines, raftprotocol.Handover,
		raftprotocol.SignedVersions,
	} {
		maps.Copy(addedLater, readFieldList(t, fmt.Sprintf("testdata/protocol-%d-fields.txt", protocol)))
	}
	current, protocol1Commands := map[string]bool{}, map[string]bool{}
	for _, cmd := range allCommands() {
		if versionOf(cmd) == 1 {
			protocol1Commands[string(cmd.kind())] = true
			fieldsOf(reflect.TypeOf(cmd).Elem(), string(cmd.kind()), current)
		}
	}
	for _, field := range slices.Sorted(maps.Keys(current)) {
		if !released[field] && !addedLater[field] {
			t.Errorf("%s: a command of protocol 1 has a field that builds of protocol 1 halt at: put it into a command of its own, or raise Protocol in envelope.go and let versionOf say that the command needs it",
				field)
		}
	}
	// No released field may disappear either.
	maps.Copy(released, addedLater)
	for _, field := range slices.Sorted(maps.Keys(released)) {
		command, _, _ := strings.Cut(field, " ")
		if protocol1Commands[command] && !current[field] {
			t.Errorf("%s: is gone, or of another type; logs that older builds wrote have it, and this build would halt at them", field)
		}
	}
}

// readFieldList reads a list of fields.
func readFieldList(t *testing.T, path string) map[string]bool {
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	fields := map[string]bool{}
	for line := range strings.Lines(string(b)) {
		fields[strings.TrimSpace(line)] = true
	}
	return fields
}

// fieldsOf lists the JSON fields below a type, as "PREFIX.field type".
func fieldsOf(typ reflect.Type, prefix string, into map[string]bool) {
	for f := range typ.Fields() {
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		switch {
		case name == "-":
		case f.Anonymous && name == "":
			fieldsOf(f.Type, prefix, into)
		default:
			valueOf(f.Type, prefix+" "+name, into)
		}
	}
}

// valueOf lists the fields of a value. A type with its own marshaler counts as a single field.
func valueOf(typ reflect.Type, path string, into map[string]bool) {
	hasMarshaler := typ.Implements(reflect.TypeFor[json.Marshaler]()) || typ.Implements(reflect.TypeFor[encoding.TextMarshaler]())
	switch {
	case hasMarshaler:
		into[path+" "+typ.String()] = true
	case typ.Kind() == reflect.Pointer:
		valueOf(typ.Elem(), path, into)
	case typ.Kind() == reflect.Slice && typ.Elem().Kind() == reflect.Uint8:
		into[path+" bytes"] = true
	case typ.Kind() == reflect.Slice || typ.Kind() == reflect.Map:
		valueOf(typ.Elem(), path+"[]", into)
	case typ.Kind() == reflect.Struct:
		fieldsOf(typ, path, into)
	default:
		into[path+" "+typ.Kind().String()] = true
	}
}
