package main

import "github.com/spf13/cobra"

// addAliases gives all commands below parent their alternative names, such as "ls" for "list".
//
// The verb that undoes something is "delete". People also type "remove", "rm" and "revoke" by habit, and the flag --remove.
func addAliases(parent *cobra.Command) {
	for _, cmd := range parent.Commands() {
		addAliases(cmd)
		if old := cmd.Flags().Lookup("remove"); old != nil {
			renamed := *old
			renamed.Name = "delete"
			old.Hidden = true
			cmd.Flags().AddFlag(&renamed)
		}
		if !parent.HasParent() { // top-level commands, such as "federator delete", get no aliases
			continue
		}
		switch cmd.Name() {
		case "delete":
			cmd.Aliases = append(cmd.Aliases, "remove", "rm")
			if parent.Name() == "token" {
				cmd.Aliases = append(cmd.Aliases, "revoke")
			}
		case "list":
			cmd.Aliases = append(cmd.Aliases, "ls")
		case "check":
			cmd.SuggestFor = []string{"validate", "lint"}
		}
	}
}
