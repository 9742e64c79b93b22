package drill

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/federator/federator/catalog"
)

// alarmFlags describe the alarms that abort a drill or a rollout.
type alarmFlags struct {
	alarmURLs, alarmQueries []string
	prometheus              string
	alarmMin, alarmMax      []string
}

// AddAlarmFlags gives a command the --alarm flags. Call the returned function to get the alarms once the flags are parsed.
func AddAlarmFlags(cmd *cobra.Command) func() ([]catalog.Alarm, error) {
	var f alarmFlags
	flags := cmd.Flags()
	flags.StringArrayVar(&f.alarmURLs, "alarm-url", nil, "NAME=URL: abort unless the URL keeps returning 2xx; repeatable")
	flags.StringArrayVar(&f.alarmQueries, "alarm-query", nil, "NAME=PROMQL: abort if the value is below --alarm-min or above --alarm-max; repeatable")
	flags.StringVar(&f.prometheus, "alarm-prometheus", "", "the URL of the Prometheus server for --alarm-query")
	flags.StringArrayVar(&f.alarmMin, "alarm-min", nil, "NAME=NUMBER: the lower bound of an --alarm-query; repeatable")
	flags.StringArrayVar(&f.alarmMax, "alarm-max", nil, "NAME=NUMBER: the upper bound of an --alarm-query; repeatable")
	return f.alarms
}

func (f *alarmFlags) alarms() ([]catalog.Alarm, error) {
	var out []catalog.Alarm
	for _, arg := range f.alarmURLs {
		name, url, ok := strings.Cut(arg, "=")
		if !ok {
			return nil, fmt.Errorf("--alarm-url %q: expected NAME=URL", arg)
		}
		out = append(out, catalog.Alarm{Name: name, URL: url})
	}
	for _, arg := range f.alarmQueries {
		name, query, ok := strings.Cut(arg, "=")
		if !ok {
			return nil, fmt.Errorf("--alarm-query %q: expected NAME=PROMQL", arg)
		}
		out = append(out, catalog.Alarm{Name: name, Query: query, Prometheus: f.prometheus})
	}
	for _, arg := range f.alarmMin {
		if err := setBound(out, "--alarm-min", arg, func(a *catalog.Alarm, v *float64) { a.Min = v }); err != nil {
			return nil, err
		}
	}
	for _, arg := range f.alarmMax {
		if err := setBound(out, "--alarm-max", arg, func(a *catalog.Alarm, v *float64) { a.Max = v }); err != nil {
			return nil, err
		}
	}
	for _, alarm := range out {
		if err := catalog.ValidateAlarm(alarm); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// setBound parses NAME=NUMBER, and calls set for the query alarm of that name.
func setBound(alarms []catalog.Alarm, flag, arg string, set func(*catalog.Alarm, *float64)) error {
	name, text, ok := strings.Cut(arg, "=")
	v, err := strconv.ParseFloat(text, 64)
	if !ok || err != nil {
		return fmt.Errorf("%s %q: expected NAME=NUMBER", flag, arg)
	}
	for i := range alarms {
		if alarms[i].Name == name && alarms[i].Query != "" {
			set(&alarms[i], &v)
			return nil
		}
	}
	return fmt.Errorf("%s %q: expected the name of an --alarm-query", flag, arg)
}
