package main

import "github.com/spf13/cobra"

// addAliases applies the naming conventions to all commands below cmd.
//
// The verb that undoes something is "delete". Releases 0.1 and 0.2 also used "remove" and
// "revoke", which stay as aliases, and the flag --remove, which stays as a hidden flag.
func addAliases(cmd *cobra.Command) {
	for _, c := range cmd.Commands() {
		addAliases(c)
		if old := c.Flags().Lookup("remove"); old != nil {
			renamed := *old
			renamed.Name = "delete"
			old.Hidden = true
			c.Flags().AddFlag(&renamed)
		}
		if !cmd.HasParent() { // top-level commands, such as "federator delete", get no aliases
			continue
		}
		switch c.Name() {
		case "delete":
			c.Aliases = append(c.Aliases, "remove", "rm")
			if cmd.Name() == "token" {
				c.Aliases = append(c.Aliases, "revoke")
			}
		case "list":
			c.Aliases = append(c.Aliases, "ls")
		case "get":
			c.SuggestFor = []string{"show", "describe"}
		case "check":
			c.SuggestFor = []string{"validate", "lint"}
		}
	}
}
