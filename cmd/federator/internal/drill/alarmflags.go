package drill

import (
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/federator/federator/federation/catalog"
)

// AddAlarmFlags gives another command the --alarm flags of "drill start". The result parses them.
func AddAlarmFlags(cmd *cobra.Command) func() ([]catalog.Alarm, error) {
	f, all := &startFlags{}, &cobra.Command{}
	f.add(all)
	all.Flags().VisitAll(func(flag *pflag.Flag) {
		if strings.HasPrefix(flag.Name, "alarm-") {
			cmd.Flags().AddFlag(flag)
		}
	})
	return f.alarms
}
