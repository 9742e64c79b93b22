// Command federator-pkcs11 signs with a CA key in an HSM. It serves every client that can open its Unix
// socket, such as a replica or federator ca sign. The client is in identity/upstreamca.
package main

import (
	"bytes"
	"context"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"strings"
	"syscall"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, os.Args[1:], slog.New(slog.NewTextHandler(os.Stderr, nil)))
	if stop(); err != nil {
		fmt.Fprintln(os.Stderr, "federator-pkcs11:", err)
		os.Exit(1)
	}
}

// repeatedFlags returns an error for each value in args that a later one of the same flag has replaced.
func repeatedFlags(parsed *flag.FlagSet, args []string) (errs []error) {
	again := flag.NewFlagSet(parsed.Name(), flag.ContinueOnError)
	parsed.VisitAll(func(f *flag.Flag) {
		again.Func(f.Name, f.Usage, func(value string) error {
			if last := f.Value.String(); value != last {
				errs = append(errs, fmt.Errorf("--%s can be given only once, found %q and %q", f.Name, value, last))
			}
			return nil
		})
	})
	_ = again.Parse(args) // it has been parsed before
	return errs
}

func run(ctx context.Context, args []string, log *slog.Logger) error {
	var k key
	var pinFile, certificate, listen string
	flags := flag.NewFlagSet("federator-pkcs11", flag.ExitOnError)
	flags.StringVar(&k.module, "module", "", "the HSM's PKCS #11 library")
	flags.StringVar(&k.token, "token", "", "the label of the token")
	flags.StringVar(&k.label, "key", "", "the label of the private key")
	flags.StringVar(&pinFile, "pin-file", "", "file that contains the user PIN")
	flags.StringVar(&certificate, "certificate", "", "PEM file with the key's certificate, followed by its parent certificates")
	flags.StringVar(&listen, "listen", "/run/federator/signer.sock", "path of the Unix socket, which only the current user can open")
	_ = flags.Parse(args) // it ends the program on an error
	errs := repeatedFlags(flags, args)
	flags.VisitAll(func(f *flag.Flag) {
		if f.Value.String() == "" {
			errs = append(errs, fmt.Errorf("expected --%s, %s", f.Name, f.Usage))
		}
	})
	if flags.NArg() > 0 {
		errs = append(errs, fmt.Errorf("expected flags only, found %q", flags.Arg(0)))
	}
	if len(errs) > 0 {
		return errors.Join(errs...)
	}
	pin, pinErr := os.ReadFile(pinFile)
	chain, err := readChain(certificate)
	if err := errors.Join(pinErr, err); err != nil {
		return err
	}
	k.pin, k.public = strings.TrimRight(strings.TrimPrefix(string(pin), "\ufeff"), "\r\n"), chain[0].PublicKey
	// Keep running if the token is absent, because it may appear later.
	if err := k.use(func(*session) error { return nil }); errors.Is(err, errNoToken) {
		log.Warn("the token is not available yet; signing fails until it is", "error", err)
	} else if err != nil {
		return err
	}
	return serve(ctx, listen, &k, chain, log)
}

func readChain(file string) (chain []*x509.Certificate, err error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	text = bytes.TrimPrefix(text, []byte("\ufeff"))
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		c, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, fmt.Errorf("%s: expected certificates only, found %s: %w", file, block.Type, err)
		}
		chain = append(chain, c)
	}
	if len(chain) == 0 {
		return nil, fmt.Errorf("%s: expected a line -----BEGIN CERTIFICATE-----, found none; convert a DER file with: openssl x509 -inform DER -in FILE", file)
	}
	return chain, nil
}
