package output

import "testing"

type countingWriter struct{ writes, bytes int }

func (w *countingWriter) Write(b []byte) (int, error) {
	w.writes++
	w.bytes += len(b)
	return len(b), nil
}

// Each write to standard output is a system call.
func TestPrinterWritesATableInLargeParts(t *testing.T) {
	var out countingWriter
	p := NewPrinter(&out)
	for i := range 1000 {
		p.Row("shop/checkout", i, "Accepted")
	}
	if err := p.End(); err != nil || out.bytes == 0 || out.writes > 1+out.bytes/1000 {
		t.Errorf("expected a write for each 1,000 bytes at most, found %d for %d bytes, and the error %v", out.writes, out.bytes, err)
	}
}
