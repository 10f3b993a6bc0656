package compat

import "waggle/internal/storage/migration"

// appQueue matches the queues of an app, and appGroup is its consumer group; see package taskinfo.
const appQueue, appGroup = `\.(high|normal|low)$`, "tasks"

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
