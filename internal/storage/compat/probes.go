package compat

import "waggle/internal/storage/migration"

// appQueue matches the queues of an app, and appGroup is its consumer group; see package taskinfo.
const appQueue, appGroup = `\.(high|normal|low)$`, "tasks"

// These are JSONPath tests of a task's list of limits. Workers leave out a default if a broker refuses it.
const (
	beyondOneOwnLimit = `$.size() > 1 || exists($[*].name) || exists($[*].per) || exists($[*].burst)`
	withDefault       = `exists($[*].default)`
)

// queuesWhere finds queues by a JSONPath test of their options.
func queuesWhere(test string) []probe {
	return []probe{{statement: "queue_options", arguments: []any{test}}}
}

func schedulesOf(queuePattern string) []probe {
	return []probe{{statement: "schedules", kind: "schedule", arguments: []any{queuePattern}}}
}

func taskRules() []probe {
	return []probe{{statement: "task_rules", step: migration.TaskRouting, kind: "task", arguments: []any{appQueue}}}
}

func sharedLimits() []probe {
	p := probe{statement: "shared_limits", step: migration.SharedLimits, kind: "task"}
	return []probe{p.with(appQueue, beyondOneOwnLimit)}
}
