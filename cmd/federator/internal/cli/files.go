package cli

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/internal/textfile"
)

// StandardStream is the file name that means standard input or standard output.
const StandardStream = "-"

const (
	// MaxFile is the size limit, in bytes, of a file that is sent to an agent.
	MaxFile = 4 << 20
	// maxKeyFile is the number of bytes that are read from a key file.
	maxKeyFile = 4 << 10
)

// ErrTooBig means that a file exceeds its size limit.
var ErrTooBig = errors.New("the file is too big")

// Open opens a file for reading, or standard input for "-". A command can open standard input
// only once, because a second reader would find it empty.
func (a *App) Open(path string) (io.ReadCloser, error) {
	if path != StandardStream {
		return os.Open(path)
	}
	if a.stdinOpened.Swap(true) {
		return nil, usage.Errorf("standard input (-) can be read only once; pass a file name for the other input")
	}
	return io.NopCloser(a.In), nil
}

// ReadFile reads a file of at most [MaxFile] bytes, or standard input for "-".
func (a *App) ReadFile(path string) ([]byte, error) { return a.ReadAtMost(path, MaxFile) }

// ReadAtMost reads a file of at most limit bytes, or standard input for "-".
func (a *App) ReadAtMost(path string, limit int) ([]byte, error) {
	f, err := a.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	b, err := io.ReadAll(io.LimitReader(f, int64(limit)+1))
	switch {
	case err != nil:
		return nil, fmt.Errorf("reading %s: %w", path, err)
	case len(b) > limit:
		return nil, fmt.Errorf("%s: %w: expected at most %d bytes, found more", path, ErrTooBig, limit)
	}
	return b, nil
}

// ReadKey returns the age key in a file or on standard input, without the comments of age-keygen, or "" if path is empty.
func (a *App) ReadKey(path string) (string, error) {
	if path == "" {
		return "", nil
	}
	f, err := a.Open(path)
	if err != nil {
		return "", err
	}
	defer f.Close()
	b, err := io.ReadAll(io.LimitReader(f, maxKeyFile))
	text := string(textfile.Decode(b))
	lines := strings.FieldsFunc(text, func(c rune) bool { return c == '\n' || c == '\r' })
	lines = slices.DeleteFunc(lines, func(line string) bool { return strings.HasPrefix(strings.TrimSpace(line), "#") })
	if err == nil && len(lines) == 0 {
		err = fmt.Errorf("%s has no secret key; expected a line that begins with AGE-SECRET-KEY-1", path)
	}
	return strings.Join(lines, "\n"), err
}
