package objects

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/federator/federator/catalog/policy/maintenance"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/internal/api/kindspb"
	"github.com/federator/federator/kinds"
	"github.com/federator/federator/machine/maintenancerun"
)

func (c commands) maintenanceCmd() *cobra.Command {
	cmd := usage.Parent("maintenance", "Take endpoints or machines out of service, and return them")
	cmd.AddCommand(c.startMaintenanceCmd(), c.stopMaintenanceCmd())
	return cmd
}

func registerSelection(cmd *cobra.Command, spec *maintenance.Spec) {
	cmd.Flags().StringVar(&spec.Service, "service", "", "only the endpoint of this service, as NAMESPACE/NAME (default: every service)")
	cmd.Flags().StringVar(&spec.Cluster, "cluster", "", "the endpoint's cluster, if several have such an endpoint")
}

func (c commands) startMaintenanceCmd() *cobra.Command {
	var spec maintenance.Spec
	var duration time.Duration
	request := &kindspb.ChangeRequest{}
	cmd := &cobra.Command{
		Use:   "start ENDPOINT... --reason TEXT",
		Short: "Take endpoints out of service",
		Long: `Take endpoints out of service in all regions, whatever their source and their health.
ENDPOINT is an address, or an ID or a host name that "federator endpoints" shows. Without
--service, the command takes out all endpoints of that machine.

They return with "federator maintenance stop", or after --for. To change the reason or the
duration, repeat the command.`,
		Example: `  federator maintenance start 10.0.1.5 --reason "kernel upgrade" --for 1h
  federator maintenance start 10.0.1.5 --service shop/checkout --reason "heap dump"`,
		Args: usage.Args(cobra.MinimumNArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error {
			if cmd.Flags().Changed("for") {
				if duration < time.Second {
					return usage.Errorf("--for %s: expected at least 1s", duration)
				}
				request.EndsAfter = durationpb.New(duration)
			}
			if err := maintenance.ValidateReason(spec.Reason); err != nil {
				return usage.Errorf("--reason: %w", err)
			}
			objects, err := c.maintenanceObjects(spec, args)
			if err != nil {
				return usage.Wrap(err)
			}
			return c.change(cmd, kindspb.ObjectsClient.Apply, request, objects)
		},
	}
	registerSelection(cmd, &spec)
	flags := cmd.Flags()
	flags.StringVar(&spec.Reason, "reason", "", "why, for other operators and the audit log")
	flags.DurationVar(&duration, "for", 0, "return the endpoints after this time (default: never)")
	flags.BoolVar(&spec.CloseConnections, "close-connections", false,
		"make machines and node daemons close kept connections between two calls; that ends an open transaction")
	flags.DurationVar((*time.Duration)(&spec.CloseAllAfter), "close-all-after", 0,
		"like --close-connections, but after this time, close them even during a call")
	flags.BoolVar(&request.Force, "force", false, "take out even the last healthy endpoint of a service")
	flags.BoolVar(&request.DryRun, "dry-run", false, "run the checks, but change nothing")
	return cmd
}

// maintenanceObjects returns an object for each endpoint. The name is deterministic, so a repeated command replaces it.
func (c commands) maintenanceObjects(spec maintenance.Spec, endpoints []string) (objects []kinds.Object, err error) {
	kind := c.kinds.Named(maintenancerun.KindName)
	for _, endpoint := range endpoints {
		if err := maintenance.ValidateEndpoint(endpoint); err != nil {
			return nil, err
		}
		spec.Endpoint = maintenance.Canonical(endpoint)
		parts := slices.DeleteFunc([]string{spec.Endpoint, spec.Service, spec.Cluster}, func(part string) bool { return part == "" })
		o := kinds.Object{Kind: kind, Name: strings.ReplaceAll(strings.Join(parts, "_"), "/", ".")}
		data, err := json.Marshal(spec)
		if err != nil {
			return nil, err
		}
		if o.Spec, err = kind.Check(o.Name, data); err != nil {
			return nil, err
		}
		objects = append(objects, o)
	}
	return objects, nil
}

func (c commands) stopMaintenanceCmd() *cobra.Command {
	var selected maintenance.Spec
	cmd := &cobra.Command{
		Use:     "stop ENDPOINT...",
		Short:   "Return endpoints to service",
		Long:    `Return endpoints to service. Name each as you did for "federator maintenance start".`,
		Example: "  federator maintenance stop 10.0.1.5",
		Args:    usage.Args(cobra.MinimumNArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error {
			entries, err := c.maintenanceEntries(cmd.Context())
			if err != nil {
				return err
			}
			var objects []kinds.Object
			for _, endpoint := range args {
				selected.Endpoint = maintenance.Canonical(endpoint)
				names, err := entriesToStop(entries, selected)
				if err != nil {
					return err
				}
				for _, name := range names {
					objects = append(objects, kinds.Object{Kind: c.kinds.Named(maintenancerun.KindName), Name: name})
				}
			}
			return c.change(cmd, kindspb.ObjectsClient.Delete, &kindspb.ChangeRequest{}, objects)
		},
	}
	registerSelection(cmd, &selected)
	return cmd
}

func (c commands) maintenanceEntries(ctx context.Context) (entries []maintenance.Entry, err error) {
	err = c.call(ctx, func(ctx context.Context, agent kindspb.ObjectsClient) error {
		const consistent, fromClusters = true, false
		found, err := c.fetch(ctx, agent, []kinds.Object{{Kind: c.kinds.Named(maintenancerun.KindName)}}, "", consistent, fromClusters)
		for _, o := range found {
			e := maintenance.Entry{Name: o.Name}
			if err := json.Unmarshal(o.Spec, &e.Spec); err != nil {
				return fmt.Errorf("cannot read %s: %w", o, err)
			}
			entries = append(entries, e)
		}
		return err
	})
	return entries, err
}

// entriesToStop returns the names of the entries for an endpoint. An empty service or cluster stands for any.
func entriesToStop(entries []maintenance.Entry, s maintenance.Spec) (names []string, err error) {
	cluster := ""
	for _, e := range entries {
		otherService := s.Service != "" && e.Service != s.Service
		otherCluster := s.Cluster != "" && e.Cluster != s.Cluster
		if e.Endpoint != s.Endpoint || otherService || otherCluster {
			continue
		}
		if cluster != "" && e.Cluster != cluster {
			return nil, usage.Errorf("%s is in maintenance in the clusters %s and %s; choose one with --cluster", s.Endpoint, cluster, e.Cluster)
		}
		cluster = e.Cluster
		names = append(names, e.Name)
	}
	if len(names) == 0 {
		return nil, fmt.Errorf("no maintenance was started for %.100q with these flags, or it has ended; see: federator get maintenance", s.Endpoint)
	}
	return names, nil
}
