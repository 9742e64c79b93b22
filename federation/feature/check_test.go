package feature

import "testing"

func TestProblemProtoHasNoRawError(t *testing.T) {
	p := Problem{Found: "not checked: rpc error: code = Canceled desc = grpc: the client connection is closing"}
	if got, want := p.Proto("").GetFound(), "not checked: the connection was closed"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
