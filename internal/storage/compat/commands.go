package compat

import (
	"slices"
	"strconv"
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

// Target describes where a rollback leads.
type Target struct {
	// RecordFormat is the highest that the older release reads.
	RecordFormat int
	// Current is the database's present schema version.
	Current int
}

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

// byName returns the commands of a feature whose uses end with one verb, such as "flow cancel".
func byName(verb string) func(Use, Target) []Command {
	return func(u Use, _ Target) []Command { return []Command{u.command(verb, []string{u.Name})} }
}

func deleteQueue(u Use, _ Target) []Command {
	return []Command{u.command("queue delete", []string{u.Queue})}
}

// stopApp ends a use that task_apps.sql has found. Workers have to be stopped where they run.
func stopApp(u Use, target Target) []Command {
	switch {
	case u.Name != "":
		return byName("schedule pause")(u, target)
	case u.Has("jobs"):
		return deleteQueue(u, target)
	}
	return nil
}

// freeTask ends a use that task_rules.sql has found.
func freeTask(u Use, _ Target) (commands []Command) {
	if u.Has("limit") {
		commands = append(commands, u.command("task unlimit", []string{u.Name}))
	}
	if u.Has("pause") {
		commands = append(commands, u.command("task resume", []string{u.Name}))
	}
	return commands
}

func setOption(option string) func(Use, Target) []Command {
	return func(u Use, _ Target) []Command {
		return []Command{u.command("queue configure", []string{u.Queue, option})}
	}
}

// resetFlags has the flags that undo each detail of a consumer group.
var resetFlags = map[string][]string{
	GroupDelivery: {"--delivery", "partition", "--max-in-flight", "0"},
	GroupRate:     {"--rate", "0"},
	GroupFilter:   {"--topics", "", "--filter", ""},
	GroupPause:    {"--no-paused"},

	"maxOpen":                 {"--max-open", "0"},
	"fair":                    {"--no-fair"},
	"maxInFlightPerPartition": {"--max-in-flight-per-partition", "0"},
	"historySeconds":          {"--history", "0"},
}

// The details of a use of the feature "group-settings".
const (
	GroupDelivery = "delivery"
	GroupRate     = "rate"
	GroupFilter   = "filter"
	GroupPause    = "pause"
)

func resetGroup(u Use, _ Target) []Command {
	flags := []string{"--queue=" + u.Queue}
	for _, detail := range u.Details {
		flags = append(flags, resetFlags[detail]...)
	}
	return []Command{u.command("group configure", []string{u.Name}, flags...)}
}

func deleteGroup(u Use, _ Target) []Command {
	return []Command{u.command("group delete", []string{u.Name}, "--queue="+u.Queue)}
}

// lowerFormat ends a use that record_format.sql, or a probe for binary timers and schedules, has found.
func lowerFormat(u Use, target Target) []Command {
	format := strconv.Itoa(target.RecordFormat)
	switch {
	case u.kind == "timer":
		return []Command{u.command("timer cancel", []string{u.Queue, u.Name})}
	case u.kind == "schedule":
		return []Command{u.command("schedule delete", []string{u.Name})}
	case u.Queue == "": // The target version keeps the command from applying migrations.
		current := strconv.Itoa(target.Current)
		return []Command{u.command("migrate finalize", nil, "--target-version", current, "--record-format", format)}
	}

	var commands []Command
	if u.Has("tiering") {
		commands = setOption("storage=database")(u, target)
	}
	return append(commands, u.command("migrate queue down", []string{u.Queue}, "--target-version", format))
}
