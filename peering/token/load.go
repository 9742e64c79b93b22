package token

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/federator/federator/internal/textfile"
)

// Load reads a token from a command-line argument, which is the token itself, "-" for standard input, or a file path. Errors
// never contain the argument, because it may be a mistyped secret.
func Load(arg string, stdin io.Reader) (Token, error) {
	arg = strings.TrimSpace(arg)
	if arg == "-" {
		return Read(stdin)
	}
	if strings.HasPrefix(arg, unversionedPrefix) || len(arg) > MaxLength {
		return Parse(arg)
	}
	f, err := os.Open(arg)
	if err != nil {
		if len(arg) > 0 && strings.HasPrefix(Prefix, arg) { // a token that was cut off within its prefix
			return Token{}, ErrTruncated
		}
		return Token{}, notAFile(err)
	}
	defer f.Close()
	return Read(f)
}

func notAFile(err error) error {
	if errors.Is(err, os.ErrPermission) {
		return errors.New("the token file cannot be read: permission denied; run as its owner, or pass the token on standard input with -")
	}
	return fmt.Errorf("%w (and no file has that name)", ErrGarbage)
}

// Read reads one token from r. It ignores white space, and accepts the text encodings that
// Windows uses.
func Read(r io.Reader) (Token, error) {
	b, err := io.ReadAll(io.LimitReader(r, 4*MaxLength)) // leaves room for UTF-16 and white space
	if err != nil {
		return Token{}, fmt.Errorf("read the token: %w", err)
	}
	return Parse(string(textfile.Decode(b)))
}
