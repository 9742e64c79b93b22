package objectapi

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/federator/federator/federation/feature/apierror"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/peering/rpc"
)

// MaxPageBytes limits the size of a page in bytes, not counting its last entry.
const MaxPageBytes = 1 << 20

// Page returns the requested page of a list, and the cursor of the next page. It converts only the
// entries of that page. If page is nil, it returns the whole list, or an error if that does not fit
// into a message.
func Page[S any, T proto.Message](page *pb.Page, all []S, name func(S) string, entry func(S) T) (part []T, next string, err error) {
	from, err := begin(page, all, name)
	if err != nil {
		return nil, "", err
	}
	size := 0
	for i := from; i < len(all); i++ {
		if page != nil && (size >= MaxPageBytes || page.GetSize() > 0 && len(part) >= int(page.GetSize())) {
			return part, strconv.Itoa(i-1) + " " + name(all[i-1]), nil
		}
		e := entry(all[i])
		part = append(part, e)
		size += protowire.SizeTag(1) + protowire.SizeBytes(proto.Size(e))
		if page == nil && size > rpc.MaxMessage {
			return nil, "", rpc.Error(codes.ResourceExhausted, "TOO_LONG", fmt.Sprintf("the list of %d entries does not fit into one message; "+
				"use a federator command that is as new as the agent and supports paging, or add a filter", len(all)))
		}
	}
	return part, "", nil
}

// begin returns the index at which a page starts. The cursor has both the index and the name of the
// previous entry, because the list may have changed.
func begin[S any](page *pb.Page, all []S, name func(S) string) (int, error) {
	if page.GetAfter() == "" {
		return 0, nil
	}
	place, last, ok := strings.Cut(page.GetAfter(), " ")
	at, err := strconv.Atoi(place)
	if !ok || err != nil || at < 0 {
		return 0, apierror.Invalid("page.after: expected the value of next_page, found %q", page.GetAfter())
	}
	is := func(s S) bool { return name(s) == last }
	if at < len(all) && is(all[at]) {
		return at + 1, nil
	}
	if found := slices.IndexFunc(all, is); found >= 0 {
		return found + 1, nil
	}
	return min(at, len(all)), nil // the entry was deleted, and the next one has its index
}

// Itself is the conversion for lists whose entries are already converted.
func Itself[T proto.Message](entry T) T { return entry }
