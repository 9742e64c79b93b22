package main

import (
	"cmp"
	"strings"

	"github.com/spf13/cobra"
)

// superseded lists the released commands that repeat apply, get, delete or validate for one kind of object. They keep
// working, but the help does not list them, and no message suggests them.
var superseded = []struct{ command, replacement string }{
	{"policy", "apply -f FILE"},
	{"policy apply", "apply -f FILE"},
	{"policy check", "validate -f FILE"},
	{"policy list", "get policies"},
	{"policy get", "get policy NAME -o yaml"},
	{"policy delete", "delete policy NAME"},
	{"services apply", "apply -f FILE"},
	{"services list", "get services"},
	{"services get", "get service NAME"},
	{"services delete", "delete staticservice NAME"},
	{"export-rule apply", "apply -f FILE"},
	{"export-rule list", "get exportrules"},
	{"export-rule get", "get exportrule NAME -o yaml"},
	{"export-rule delete", "delete exportrule NAME"},
	{"drill gate create", "apply -f FILE"},
	{"drill gate delete", "delete gate NAME"},
	{"drill schedule apply", "apply -f FILE"},
	{"drill schedule check", "validate -f FILE"},
	{"drill schedule get", "get schedule NAME -o yaml"},
	{"drill schedule delete", "delete schedule NAME"},
	{"maintenance list", "get maintenance"},
	{"trust-domain delete", "delete trustdomain NAME"},
}

// supersededBy annotates a superseded command with its replacement.
const supersededBy = "superseded-by"

// hideSuperseded hides the superseded commands, and adds the replacement to the help of each.
func hideSuperseded(root *cobra.Command) {
	for _, s := range superseded {
		cmd, _, _ := root.Find(strings.Fields(s.command)) // a test checks that these commands exist
		if cmd.Annotations == nil {
			cmd.Annotations = map[string]string{}
		}
		cmd.Annotations[supersededBy] = s.replacement
		cmd.Hidden = !cmd.Parent().Hidden // the help of a hidden group still lists its commands
		cmd.Long = cmp.Or(cmd.Long, cmd.Short+".")
		cmd.Long += "\n\nThis command keeps working. For new scripts, use \"federator " + s.replacement + "\"."
	}
}
