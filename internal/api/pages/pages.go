// Package pages reads a paginated list from an agent, so that a list can be larger than one gRPC
// message.
package pages

import (
	"context"
	"errors"

	"google.golang.org/grpc"

	"github.com/federator/federator/internal/api/pb"
)

// Request is a list request. Its page must be set; Each advances it.
type Request interface{ GetPage() *pb.Page }

// Answer is a part of a list.
type Answer interface{ GetNextPage() string }

// Each calls take with every page of a list. An agent without pagination returns the whole list as
// one page.
func Each[Q Request, A Answer](ctx context.Context, request Q, ask func(context.Context, Q, ...grpc.CallOption) (A, error), take func(part A, last bool) error) error {
	for {
		part, err := ask(ctx, request)
		if err != nil {
			return err
		}
		next := part.GetNextPage()
		if err := take(part, next == ""); err != nil || next == "" {
			return err
		}
		if next == request.GetPage().GetAfter() {
			return errors.New("expected the next page of the list, found the same page again: this is a bug in the agent")
		}
		request.GetPage().After = next
	}
}
