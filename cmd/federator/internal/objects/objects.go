// Package objects implements "federator apply", "diff", "get", "history", "delete", "undelete" and "validate", which work for
// every kind in a [kinds.Registry]. "federator maintenance" is a shorthand for one kind, and "federator convert" writes objects.
package objects

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"

	"github.com/federator/federator/cmd/federator/internal/cli"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/internal/api/kindspb"
	"github.com/federator/federator/kinds"
	"github.com/federator/federator/replica/builtin"
)

type commands struct {
	*cli.App
	kinds kinds.Registry
}

// Commands returns the commands for the built-in kinds.
func Commands(a *cli.App) []*cobra.Command {
	c := commands{a, builtin.Kinds()}
	return append(c.all(), c.maintenanceCmd(), c.convertCmd())
}

func (c commands) all() []*cobra.Command {
	return []*cobra.Command{c.applyCmd(), c.diffCmd(), c.getCmd(), c.historyCmd(), c.deleteCmd(), c.undeleteCmd(), c.validateCmd()}
}

func (c commands) call(ctx context.Context, use func(context.Context, kindspb.ObjectsClient) error) error {
	return c.WithConn(ctx, func(ctx context.Context, conn grpc.ClientConnInterface) error {
		return c.Connection.ExplainFileError(use(ctx, kindspb.NewObjectsClient(conn)))
	})
}

func (c commands) kindsHelp() string {
	var b strings.Builder
	b.WriteString("Kinds, and their names on the command line:")
	for _, k := range c.kinds {
		fmt.Fprintf(&b, "\n  %-18s%s", k.Name, strings.Join(append([]string{k.Plural}, k.Aliases...), ", "))
	}
	return b.String()
}

// withCommandHint extends the error for an unknown kind that is the name of a command, as in "get tokens".
func withCommandHint(cmd *cobra.Command, args []string, err error) error {
	for _, other := range cmd.Root().Commands() {
		if errors.Is(err, kinds.ErrUnknown) && strings.TrimSuffix(args[0], "s") == strings.TrimSuffix(other.Name(), "s") {
			return usage.Errorf("%w. For %s, see: %s --help", err, args[0], other.CommandPath())
		}
	}
	return err
}

// selection holds the flags that qualify the names on a command line.
type selection struct{ namespace, cluster string }

// parse reads "KIND [NAME...]" or "KIND/NAME...". For a KIND alone, it returns one object with an empty name.
func (s selection) parse(registry kinds.Registry, args []string) (objects []kinds.Object, err error) {
	add := func(kind, name string) error {
		k, err := registry.Lookup(kind)
		if err != nil {
			return usage.Wrap(err)
		}
		if k.Namespaced && s.namespace != "" && name != "" && !strings.Contains(name, "/") {
			name = s.namespace + "/" + name
		}
		objects = append(objects, kinds.Object{Kind: k, Name: name, Cluster: s.cluster})
		return nil
	}
	if len(args) == 1 && !strings.Contains(args[0], "/") {
		err = add(args[0], "")
		return objects, err
	}
	kind := "" // stays empty if each argument is KIND/NAME
	if !strings.Contains(args[0], "/") {
		kind, args = args[0], args[1:]
	}
	for _, name := range args {
		itemKind := kind
		if itemKind == "" {
			itemKind, name, _ = strings.Cut(name, "/")
		}
		if name == "" { // an empty shell variable must not select every object
			return nil, usage.Errorf("expected KIND NAME or KIND/NAME, found no name after %q", itemKind)
		}
		if err := add(itemKind, name); err != nil {
			return nil, err
		}
	}
	return objects, nil
}
