package objectapi

import (
	"context"
	"fmt"
	"slices"

	"github.com/federator/federator/federation/feature/apierror"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/api/kindspb"
	"github.com/federator/federator/internal/brief"
)

// maxBatchBytes leaves room for the envelope of the command.
const maxBatchBytes = state.MaxCommandBytes - 8<<10

// commit writes the planned changes, unless the request is a dry run.
func (o *Service) commit(ctx context.Context, batches []changeBatch, r *kindspb.ChangeRequest) error {
	var commands []state.Command
	var changed []*Change
	for _, b := range batches {
		if len(b.commands) > 0 {
			commands = append(commands, b.commands...)
			changed = append(changed, b.changed()...)
		}
	}
	steps, whySeveral, err := stepsOf(commands)
	if err != nil {
		return err
	}
	if whySeveral != "" {
		last := changed[len(changed)-1]
		last.Warnings = append(last.Warnings, "this is not one change, so clients can see a part of it for a moment: "+whySeveral)
	}
	if r.GetDryRun() {
		return nil
	}
	return o.write(ctx, batches, steps, changed, r)
}

// stepsOf divides the commands of a request into steps, each of which is one change. If the request is then more than one
// change, it also says why.
func stepsOf(commands []state.Command) (steps [][]state.Command, whySeveral string, err error) {
	writes := 0
	for _, cmd := range commands {
		if len(recordsOf(cmd)) > 0 {
			writes++
		}
	}
	if writes <= 1 {
		return slices.Collect(slices.Chunk(commands, 1)), "", nil
	}
	commands = slices.DeleteFunc(slices.Clone(commands), isCommand[*state.RaiseProtocol]) // a batch needs the newest of them
	if sizeOf(commands) <= maxBatchBytes {
		return [][]state.Command{commands}, "", nil
	}
	for len(commands) > 0 {
		n := slices.IndexFunc(commands, isCommand[*state.PutSets])
		if n < 0 {
			n = len(commands)
		}
		n = max(n, 1)
		if size := sizeOf(commands[:n]); size > maxBatchBytes {
			return nil, "", apierror.Invalid("nothing was changed: the changed objects have %d bytes, and the limit of one change is %d; "+
				"divide them, and keep each route together with its policies (for undelete, pass --limit)", size, maxBatchBytes)
		}
		steps = append(steps, commands[:n])
		commands = commands[n:]
	}
	return steps, fmt.Sprintf("it exceeds %d MiB, so its services are written in parts", state.MaxCommandBytes>>20), nil
}

func isCommand[T state.Command](cmd state.Command) bool {
	_, is := cmd.(T)
	return is
}

func sizeOf(commands []state.Command) int { return len(EncodeSpec(state.Batch(commands...))) }

// recordsOf names the objects and services that a command writes.
func recordsOf(cmd state.Command) (names []string) {
	switch cmd := cmd.(type) {
	case *state.PutObject:
		names = append(names, cmd.ObjectKey.String())
	case *state.PutRollout:
		for _, w := range cmd.Writes {
			names = append(names, w.ObjectKey.String())
		}
	case *state.PutSets:
		for i := range cmd.Upserts {
			names = append(names, "staticservice/"+cmd.Upserts[i].Service.String())
		}
		for _, service := range cmd.Deletes {
			names = append(names, "staticservice/"+service.String())
		}
	}
	return names
}

// write proposes the steps, which write the changed objects, and then starts the rollouts.
func (o *Service) write(
	ctx context.Context, batches []changeBatch, steps [][]state.Command, changed []*Change, r *kindspb.ChangeRequest,
) error {
	s := o.Store()
	// The region first adopts the versions that the plan compared with. A write then supersedes them, and
	// "unchanged" is as durable as a write.
	for _, b := range batches {
		for _, c := range b.changes {
			if err := s.Adopt(ctx, c.Key()); err != nil {
				return c.Labeled(err)
			}
		}
	}
	var done []string
	for _, step := range steps {
		if err := proposeStep(ctx, s, step); err != nil {
			if len(changed) == 1 {
				err = changed[0].Labeled(err)
			}
			return partlyWritten(err, done)
		}
		for _, cmd := range step {
			done = append(done, recordsOf(cmd)...)
		}
	}
	for _, b := range batches {
		if !b.handler.StartsWork || len(b.commands) > 0 { // a deletion starts nothing
			continue
		}
		for _, c := range b.changed() {
			if err := b.write(ctx, s, []*Change{c}, r); err != nil {
				return partlyWritten(err, done)
			}
			done = append(done, c.String())
		}
	}
	return nil
}

func proposeStep(ctx context.Context, s *Store, step []state.Command) error {
	cmd := step[0]
	if len(step) > 1 {
		cmd = state.Batch(step...)
	}
	if raise, ok := cmd.(*state.RaiseProtocol); ok && s.About().Protocol >= raise.Protocol { // through an earlier step
		return nil
	}
	err := s.ProposeAndShow(ctx, cmd) // the warnings about the objects come from the catalog
	if err != nil && len(step) > 1 {
		return reworded(err, "%s\nThe objects are written as one change, so none of them has changed without the others")
	}
	return err
}

// partlyWritten adds to the error of a write what the request had changed before it.
func partlyWritten(err error, done []string) error {
	const most = 10
	if len(done) == 0 {
		return err
	}
	return reworded(err, "%[2]s\nAlready changed: %[1]s. Fix the cause and repeat the command", brief.List(done, most))
}

func reportOf(batches []changeBatch, preview *kindspb.Preview, withSpecs bool) *kindspb.ChangeResponse {
	out := &kindspb.ChangeResponse{Preview: preview}
	for _, b := range batches {
		for _, c := range b.changes {
			change := &kindspb.Change{Kind: b.kind.Name, Name: c.Name, Cluster: c.Cluster, Action: c.action, Warnings: c.Warnings}
			if withSpecs {
				change.Before, change.After = c.before, c.after
			}
			out.Changes = append(out.Changes, change)
		}
	}
	return out
}
