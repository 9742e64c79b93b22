package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/spf13/cobra"

	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/kube/connectiontest"
)

// testConnectionCmd is what join runs in the pods of two clusters, to test whether they reach each other. Pod addresses may
// overlap, so the other end must identify itself: a test listener by sending --word, a replica by a certificate under a --pin.
func (a *app) testConnectionCmd() *cobra.Command {
	var listen, word, region, zone string
	var roundTrip bool
	var pinTexts []string
	var pins identity.Pins
	cmd := &cobra.Command{
		Use: connectiontest.Command + " [HOST:PORT...]", Short: "Test a connection between two pods (used by join)",
		Hidden: true, Annotations: usage.WithLocal(nil),
		RunE: func(cmd *cobra.Command, addresses []string) error {
			for _, text := range pinTexts {
				pin, err := identity.ParseKeyID(text)
				if err != nil {
					return usage.Errorf("--pin: %w", err)
				}
				pins.Roots = append(pins.Roots, pin)
			}
			hasWord, hasPins := word != "", len(pins.Roots) > 0
			listens, dials := listen != "", len(addresses) > 0
			switch {
			case zone != "":
				return a.printOutcome(connectiontest.Resolved, connectiontest.Lookup(cmd.Context(), zone))
			case roundTrip:
				shortest, err := connectiontest.RoundTrip(cmd.Context(), addresses)
				return a.printOutcome(connectiontest.RoundTripLine+shortest.String(), err)
			case hasWord == hasPins, listens == dials, listens && !hasWord: // both or neither of a pair, or a listener with --pin
				return usage.Wrap(errors.New("expected --listen with --word, or addresses with either --word or --pin"))
			case listens:
				return a.answerConnections(cmd.Context(), listen, word)
			case hasWord:
				return a.tryConnection(cmd.Context(), connectiontest.Word(word), addresses)
			}
			return a.tryConnection(cmd.Context(), connectiontest.Replica(region, pins), addresses)
		},
	}
	f := cmd.Flags()
	f.StringVar(&listen, "listen", "", "answer with --word at this HOST:PORT, until standard input ends")
	f.StringVar(&zone, "lookup", "", "only resolve a name of this DNS zone")
	f.BoolVar(&roundTrip, "round-trip", false, "only measure the round-trip time")
	f.StringVar(&word, "word", "", "the word by which the other end is recognized")
	f.StringVar(&pins.TrustDomain, "trust-domain", "", "expect a replica of this trust domain")
	f.StringVar(&region, "region", "", "expect a replica of this region")
	f.StringSliceVar(&pinTexts, "pin", nil, "the SHA-256 hash of a root's public key, in hex, repeatable")
	return cmd
}

func (a *app) tryConnection(ctx context.Context, dial connectiontest.Dial, addresses []string) error {
	ctx, cancel := context.WithTimeout(ctx, connectiontest.Timeout)
	defer cancel()
	return a.printOutcome(connectiontest.Connected, connectiontest.Try(ctx, dial, addresses))
}

// printOutcome prints the result, or else the failure. The command on the user's machine parses this line.
func (a *app) printOutcome(result string, failure error) error {
	if failure != nil {
		result = connectiontest.Failed + failure.Error()
	}
	_, err := fmt.Fprintln(a.Out, result)
	return err
}

// answerConnections serves word until standard input ends. It also has a time limit, in case a proxy swallows the EOF.
func (a *app) answerConnections(ctx context.Context, address, word string) error {
	ctx, cancel := context.WithTimeout(ctx, connectiontest.Timeout+15*time.Second)
	defer cancel()
	l, err := new(net.ListenConfig).Listen(ctx, "tcp", address)
	if err != nil {
		return err
	}
	go func() { // if the input stays open, this goroutine ends with the process
		_, _ = io.Copy(io.Discard, a.In)
		cancel()
	}()
	fmt.Fprintln(a.Out, connectiontest.Listening)
	connectiontest.Serve(ctx, l, word)
	return nil
}
