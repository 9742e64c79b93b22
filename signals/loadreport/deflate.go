package loadreport

import (
	"bytes"
	"compress/flate"
	"context"
	"fmt"
	"io"
	"sync"

	"google.golang.org/protobuf/proto"

	"github.com/federator/federator/internal/api/loadpb"
)

// Most of a summary is names that its rows repeat, so it is compressed between regions. gRPC's own compression is not used,
// because registering it would let the clients of every port send compressed requests.

const (
	// minDeflatedBytes is the size from which compression is worth its CPU time.
	minDeflatedBytes = 1 << 10
	// maxInflatedBytes is below the limit of a message between replicas. A larger answer is sent as it is.
	maxInflatedBytes = 4 << 20
)

var deflaters = sync.Pool{New: func() any {
	w, _ := flate.NewWriter(nil, flate.DefaultCompression) // only an invalid level is an error
	return w
}}

func deflate(answer *loadpb.SummaryResponse) (*loadpb.SummaryResponse, error) {
	plain, err := proto.Marshal(answer)
	if err != nil || len(plain) < minDeflatedBytes || len(plain) > maxInflatedBytes {
		return answer, err
	}
	w := deflaters.Get().(*flate.Writer)
	defer deflaters.Put(w)
	var out bytes.Buffer
	w.Reset(&out)
	_, _ = w.Write(plain) // Close returns its error too
	err = w.Close()
	return &loadpb.SummaryResponse{Deflated: out.Bytes()}, err
}

// askForSummary returns the plain answer of a replica, whether or not it was compressed.
func askForSummary(ctx context.Context, client loadpb.LoadExchangeClient, r *loadpb.SummaryRequest) (*loadpb.SummaryResponse, error) {
	answer, err := client.Summary(ctx, r)
	if err != nil || len(answer.GetDeflated()) == 0 {
		return answer, err
	}
	plain, err := io.ReadAll(io.LimitReader(flate.NewReader(bytes.NewReader(answer.GetDeflated())), maxInflatedBytes+1))
	if err == nil && len(plain) > maxInflatedBytes {
		err = fmt.Errorf("it has more than %d bytes", maxInflatedBytes)
	}
	if err == nil {
		err = proto.Unmarshal(plain, answer)
	}
	if err != nil {
		return nil, fmt.Errorf("read the compressed summary: %w", err)
	}
	return answer, nil
}
