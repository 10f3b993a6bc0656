package compat

import (
	"slices"
	"strings"
)

// Command is a command line, beginning with "waggle". Its words are not quoted.
type Command []string

// With returns the command with further flags.
func (c Command) With(flags ...string) Command {
	end := slices.Index(c, "--")
	if end < 0 {
		end = len(c)
	}
	return slices.Insert(slices.Clone(c), end, flags...)
}

// Group returns the word after "waggle".
func (c Command) Group() string { return c[1] }

// command builds a command line for the use's tenant. A name that looks like a flag stays a name.
func (u Use) command(verb string, names []string, flags ...string) Command {
	command := Command(strings.Fields("waggle " + verb))
	if u.hasOwnTenant() {
		flags = append(flags, "--tenant", u.Tenant.String())
	}

	looksLikeFlag := func(name string) bool { return strings.HasPrefix(name, "-") }
	if slices.ContainsFunc(names, looksLikeFlag) {
		return slices.Concat(command, flags, []string{"--"}, names)
	}
	return slices.Concat(command, names, flags)
}

// freeTask ends a use that task_rules.sql has found.
func freeTask(u Use) (commands []Command) {
	if u.Has("limit") {
		commands = append(commands, u.command("task unlimit", []string{u.Name}))
	}
	if u.Has("pause") {
		commands = append(commands, u.command("task resume", []string{u.Name}))
	}
	return commands
}
