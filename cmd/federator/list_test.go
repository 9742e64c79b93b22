package main

import (
	"bytes"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/federator/federator/cmd/federator/internal/cli"
	"github.com/federator/federator/internal/api/pb"
)

// pagingAgent returns one entry per page.
type pagingAgent struct{ fakeAgent }

// entry returns the index of the requested entry, and the token of the next page.
func entry(page *pb.Page, total int) (at int, next string, err error) {
	if page == nil {
		return 0, "", status.Error(codes.ResourceExhausted, "the list is longer than a message")
	}
	_, _ = fmt.Sscan(page.GetAfter(), &at)
	if at < total-1 {
		next = fmt.Sprint(at + 1)
	}
	return at, next, nil
}

func (a *pagingAgent) Services(ctx context.Context, r *pb.ServicesRequest) (*pb.ServicesResponse, error) {
	out, _ := a.fakeAgent.Services(ctx, r)
	at, next, err := entry(r.GetPage(), len(out.GetServices()))
	return &pb.ServicesResponse{Services: out.GetServices()[at : at+1], NextPage: next}, err
}

// pager is an output that blocks for a while at the first write, like a pager.
type pager struct {
	bytes.Buffer
	delay time.Duration
}

func (p *pager) Write(b []byte) (int, error) {
	time.Sleep(p.delay)
	p.delay = 0
	return p.Buffer.Write(b)
}

// Printing the first page of a list blocks, as with "| less". That time must not count against --timeout for the second page.
func TestListDoesNotTimeOutBehindSlowPager(t *testing.T) {
	out := &pager{delay: 2500 * time.Millisecond} // longer than --timeout
	errOut := &bytes.Buffer{}
	args := []string{"services", "--timeout", "2s", "--socket", serve(t, &pagingAgent{})}
	code := run(t.Context(), args, emptyEnv, cli.Stdio{In: strings.NewReader(""), Out: out, Err: errOut})
	if code != exitOK || !strings.Contains(out.String(), "shop/ledger") { // the service on the second page
		t.Errorf("exit code %d, %s\n%s", code, errOut, out)
	}
}

// column returns where a word begins in a line.
func column(text string, line int, word string) int {
	return strings.Index(strings.Split(text, "\n")[line], word)
}

// A list prints the same whether the agent returns it one entry per page or all at once.
func TestPagedListMatchesUnpagedList(t *testing.T) {
	unpaged, paged := serve(t, &fakeAgent{}), serve(t, &pagingAgent{})
	for _, args := range [][]string{{"services"}, {"services", "-o", "json"}} {
		want, errOut, code := runCLI(t, noStdin, append(args, "--socket", unpaged)...)
		if code != exitOK {
			t.Fatalf("%v: exit code %d, %s", args, code, errOut)
		}
		got, errOut, code := runCLI(t, noStdin, append(args, "--socket", paged)...)
		// The header is printed with the first page, and the headless service with the second.
		isServicesTable := args[0] == "services" && len(args) == 1
		const headerLine, secondServiceLine = 0, 2
		if isServicesTable && column(got, headerLine, "KIND") != column(got, secondServiceLine, "headless") {
			t.Errorf("the parts are not aligned:\n%s", got)
		}
		// A later page may need wider columns than the earlier pages, so tables are compared without their padding.
		padding := regexp.MustCompile(`(?m)  +(\S)`)
		if !slices.Contains(args, "json") {
			got, want = padding.ReplaceAllString(got, "  $1"), padding.ReplaceAllString(want, "  $1")
		}
		if code != exitOK || got != want {
			t.Errorf("%v: exit code %d, %s\nin parts:\n%s\nat once:\n%s", args, code, errOut, got, want)
		}
	}
}
