package compat

import "waggle/internal/storage/migration"

// appQueue matches the queues of an app, and appGroup is its consumer group; see package taskinfo.
const appQueue, appGroup = `\.(high|normal|low)$`, "tasks"

// queuesWhere finds queues by a JSONPath test of their options.
func queuesWhere(test string) []probe {
	return []probe{{statement: "queue_options", arguments: []any{test}}}
}

func queuesInFormat(format int) []probe {
	const kind = "the format of new queues"
	return []probe{{statement: "record_format", step: migration.Settings, kind: kind, arguments: []any{format}}}
}

func timersWith(keyPrefix string) []probe {
	return []probe{{statement: "timers", step: migration.KVTimers, arguments: []any{keyPrefix}}}
}

func schedulesOf(queuePattern string) []probe {
	return []probe{{statement: "schedules", step: migration.KVTimers, kind: "schedule", arguments: []any{queuePattern}}}
}

func taskApps(withIdle bool) []probe {
	arguments := []any{appQueue, appGroup, withIdle}
	return []probe{{statement: "task_apps", step: migration.Tasks, kind: "schedule", arguments: arguments}}
}

func uniqueJobs(withEnded bool) []probe {
	return []probe{{statement: "unique_jobs", step: migration.Tasks, arguments: []any{appGroup, withEnded}}}
}

func taskRules() []probe {
	return []probe{{statement: "task_rules", step: migration.TaskRouting, kind: "task", arguments: []any{appQueue}}}
}
