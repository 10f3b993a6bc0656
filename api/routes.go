package api

import (
	"net/http"
	"slices"

	"waggle/api/internal/web"
)

// routes is everything this build serves. Routes of the contract that are not in it answer 404 no_such_route, which
// clients know how to take.
func (h *handlers) routes() []*web.Route {
	return slices.Concat(
		h.job.jobRoutes(), // first, because the routes of groups would take their paths for names with slashes
		h.coreRoutes(),
		h.statistics.activityRoutes(),
		h.apiKey.apiKeyRoutes(),
		h.audit.auditRoutes(),
		h.backlog.backlogRoutes(),
		h.connector.connectorRoutes(),
		h.copy.copyRoutes(),
		h.deadLetter.deadLetterRoutes(),
		h.deadLetter.deadLetterSearchRoutes(),
		h.declaration.declarationRoutes(),
		h.discovery.discoveryRoutes(),
		h.ephemeral.ephemeralRoutes(),
		h.flow.flowRoutes(),
		h.freshness.freshnessRoutes(),
		h.groupActivity.groupActivityRoutes(),
		h.key.keyRoutes(),
		h.kv.kvRoutes(),
		h.message.messageByIDRoutes(),
		h.outcome.outcomeRoutes(),
		h.schedule.scheduleRoutes(),
		h.step.stepRoutes(),
		h.task.taskRoutes(),
		h.timer.timerRoutes(),
		h.group.workerFilterRoutes(),
	)
}

// coreRoutes are those that openapi.json describes. The others have their files in the folder openapi.
func (h *handlers) coreRoutes() []*web.Route {
	get := func(serve web.Handler) map[string]web.Handler {
		return map[string]web.Handler{http.MethodGet: serve, http.MethodHead: serve}
	}
	// A pop changes the queue: it must not answer HEAD, whose sender sees no messages.
	pop := func(serve web.Handler) map[string]web.Handler { return map[string]web.Handler{http.MethodGet: serve} }
	look := func(serve web.Handler) map[string]web.Handler { return get(h.turns.Limit(serve)) }
	post := func(serve web.Handler) map[string]web.Handler { return map[string]web.Handler{http.MethodPost: serve} }

	getOrPost := func(read, write web.Handler) map[string]web.Handler {
		methods := get(read)
		methods[http.MethodPost] = write
		return methods
	}

	showOpenAPI := func(x *web.Exchange) { x.JSON(http.StatusOK, h.openAPI) }
	queue := look(h.queue.describeQueue)
	queue[http.MethodDelete] = h.queue.deleteQueue
	letters := look(h.deadLetter.listDeadLetters)
	letters[http.MethodDelete] = h.deadLetter.deleteDeadLetters
	message := get(h.message.showMessage)
	message[http.MethodDelete] = h.message.deleteMessage
	group := look(h.group.describeGroup)
	group[http.MethodDelete] = h.group.deleteGroup
	queueGroup := get(h.group.showGroupSettings)
	queueGroup[http.MethodPut] = h.group.configureGroup
	queueGroup[http.MethodDelete] = h.group.deleteQueueGroup
	// A group may be called like the route.
	lagging := look(h.group.listLagging)
	lagging[http.MethodDelete] = h.group.deleteGroupCalled("lagging")
	const openMessages = "/api/v1/consumer-groups/:group/queues/:queue/messages"

	return []*web.Route{
		{Pattern: "/api/v1/push", Scoped: true, Methods: post(h.push.push)},
		{Pattern: "/api/v1/pop", Scoped: true, Methods: pop(h.consumer.popDiscovery)},
		{Pattern: "/api/v1/pop/queue/:queue/partition/:partition", Scoped: true, Methods: pop(h.consumer.popPinned)},
		{Pattern: "/api/v1/pop/queue/:queue", Scoped: true, Methods: pop(h.consumer.popQueue)},
		{Pattern: "/api/v1/pop/waits/:id/end", Scoped: true, Methods: post(h.consumer.endWait)},
		{Pattern: "/api/v1/ack", Scoped: true, Methods: post(h.consumer.ack)},
		{Pattern: "/api/v1/ack/batch", Scoped: true, Methods: post(h.consumer.ackBatch)},
		{Pattern: "/api/v1/transaction", Scoped: true, Methods: post(h.push.transaction)},
		{Pattern: "/api/v1/lease/:leaseId/extend", Scoped: true, Methods: post(h.consumer.extend)},
		{Pattern: "/api/v1/configure", Scoped: true, Methods: post(h.queue.configure)},
		{Pattern: "/api/v1/purge", Scoped: true, Methods: post(h.queue.purgeQueue)},
		{Pattern: "/api/v1/unmark", Scoped: true, Methods: post(h.queue.unmarkQueue)},

		{Pattern: "/api/v1/resources/queues", Scoped: true, Methods: look(h.queue.listQueues)},
		{Pattern: "/api/v1/resources/queues/:queue/depth", Scoped: true, Methods: look(h.group.showDepth)},
		{Pattern: "/api/v1/resources/queues/:queue", Scoped: true, Methods: queue},
		{Pattern: "/api/v1/resources/overview", Scoped: true, Methods: look(h.statistics.showOverview)},
		{Pattern: "/api/v1/resources/namespaces", Scoped: true, Methods: look(h.statistics.listNamespaces)},
		{Pattern: "/api/v1/resources/tasks", Scoped: true, Methods: look(h.statistics.listTasks)},
		{Pattern: "/api/v1/stats/refresh", Methods: post(h.statistics.refreshStatistics)},
		{Pattern: "/api/v1/dlq", Scoped: true, Methods: letters},
		{Pattern: "/api/v1/messages", Scoped: true, Methods: look(h.message.listMessages)},
		// Clients still carry methods for routes that have never been; names with slashes in them must not be seen there.
		{Pattern: "/api/v1/messages/:partitionId/:transactionId/dlq", Stub: true, Methods: post(web.NoSuchRoute)},
		{Pattern: "/api/v1/status/queues/:queue/messages", Stub: true, Methods: get(web.NoSuchRoute)},
		{Pattern: "/api/v1/status", Methods: look(h.statistics.showStatus)},
		{Pattern: "/api/v1/status/queues", Scoped: true, Methods: look(h.statistics.listQueueStatus)},
		{Pattern: "/api/v1/status/queues/:queue", Scoped: true, Methods: look(h.queue.describeQueueStatus)},
		{Pattern: "/api/v1/status/delivery", Scoped: true, Methods: look(h.group.showDelivery)},
		{Pattern: "/api/v1/status/paused", Scoped: true, Methods: look(h.statistics.showPaused)},
		{Pattern: "/api/v1/status/dead-letters", Scoped: true, Methods: look(h.statistics.showDeadLetterCounts)},
		{Pattern: "/api/v1/status/protocols", Scoped: true, Methods: look(h.group.showProtocols)},
		{Pattern: "/api/v1/status/versions", Scoped: true, Methods: look(h.queue.showVersions)},
		{Pattern: "/api/v1/status/size", Scoped: true, Methods: look(h.queue.showQueueSize)},
		{Pattern: "/api/v1/status/analytics", Scoped: true, Methods: look(h.statistics.showAnalytics)},
		{Pattern: "/api/v1/status/buffers", Methods: get(h.health.showBuffers)},
		{Pattern: "/api/v1/analytics/queue-lag", Scoped: true, Methods: look(h.statistics.showQueueLag)},
		{Pattern: "/api/v1/analytics/queue-ops", Scoped: true, Methods: look(h.statistics.showQueueOps)},
		{
			Pattern: "/api/v1/analytics/queue-parked-replicas", Scoped: true,
			Methods: look(h.statistics.showParkedReplicas),
		},
		{Pattern: "/api/v1/analytics/retention", Scoped: true, Methods: look(h.statistics.showRetention)},
		{Pattern: "/api/v1/analytics/dlq-signatures", Scoped: true, Methods: look(h.statistics.showSignatures)},
		{Pattern: "/api/v1/analytics/workload", Scoped: true, Methods: look(h.statistics.showWorkload)},
		{Pattern: "/api/v1/analytics/partition-liveness", Scoped: true, Methods: look(h.statistics.showLiveness)},
		{Pattern: "/api/v1/analytics/system-metrics", Methods: look(h.statistics.showSystemMetrics)},
		{Pattern: "/api/v1/analytics/worker-metrics", Methods: look(h.statistics.showWorkerMetrics)},
		{Pattern: "/api/v1/analytics/postgres-stats", Methods: look(h.statistics.showPostgres)},
		{
			Pattern: "/api/v1/messages/:partitionId/:transactionId/retry", Scoped: true,
			Methods: post(h.deadLetter.retryMessage),
		},
		{Pattern: "/api/v1/messages/:partitionId/:transactionId", Scoped: true, Methods: message},

		{Pattern: "/api/v1/dlq/replay", Scoped: true, Methods: post(h.deadLetter.replayMany)},
		{Pattern: "/api/v1/dlq/:id/replay", Scoped: true, Methods: post(h.deadLetter.replayDeadLetter)},
		{Pattern: "/api/v1/dlq/:id/replay/group", Scoped: true, Methods: post(h.deadLetter.replayForGroup)},

		{Pattern: "/streams/v1/queries", Scoped: true, Methods: post(h.stream.registerStream)},
		{Pattern: "/streams/v1/state/get", Scoped: true, Methods: post(h.stream.readState)},
		{Pattern: "/streams/v1/cycle", Scoped: true, Methods: post(h.stream.cycle)},

		{Pattern: "/api/v1/fetch", Scoped: true, Methods: post(h.fetch.fetch)},
		{Pattern: "/api/v1/partitions/changed", Scoped: true, Methods: post(h.fetch.changedPartitions)},

		{
			Pattern: "/api/v1/system/maintenance",
			Methods: getOrPost(h.maintenance.showMaintenance, h.spool.setMaintenance),
		},
		{
			Pattern: "/api/v1/system/maintenance/pop",
			Methods: getOrPost(h.maintenance.showPopMaintenance, h.maintenance.setPopMaintenance),
		},
		{Pattern: "/api/v1/system/spool", Methods: get(h.spool.showSpool)},
		{Pattern: "/api/v1/system/spool/replay", Methods: post(h.spool.replaySpool)},
		{Pattern: "/api/v1/system/spool/forget", Methods: post(h.spool.forgetSpool)},
		{Pattern: "/api/v1/cluster/orphaned-spools", Methods: get(h.spool.listOrphanedSpools)},
		{Pattern: "/api/v1/system/shared-state", Methods: get(h.sharedState.showSharedState)},
		{Pattern: "/internal/api/notify", Methods: post(h.sharedState.notify)},
		{Pattern: "/internal/api/shared-state/stats", Methods: get(h.sharedState.showExchange)},
		{Pattern: "/internal/api/inter-instance/stats", Methods: get(h.sharedState.showExchange)},
		{Pattern: "/api/v1/consumer-groups", Scoped: true, Methods: look(h.group.listGroups)},
		{Pattern: "/api/v1/consumer-groups/lagging", Scoped: true, Methods: lagging},
		{
			Pattern: "/api/v1/consumer-groups/:group/queues/:queue/partitions/:partition/seek", Scoped: true,
			Methods: post(h.group.seekPartition),
		},
		{Pattern: "/api/v1/consumer-groups/:group/queues/:queue/seek", Scoped: true, Methods: post(h.group.seekQueue)},
		{Pattern: openMessages, Scoped: true, Methods: look(h.group.listOpenMessages)},
		{Pattern: openMessages + "/retry", Scoped: true, Methods: post(h.group.retryOpenMessage)},
		{Pattern: openMessages + "/dead-letter", Scoped: true, Methods: post(h.group.deadLetterOpenMessage)},
		{Pattern: "/api/v1/consumer-groups/:group/subscription", Scoped: true, Methods: post(h.group.resubscribe)},
		{Pattern: "/api/v1/consumer-groups/:group/queues/:queue", Scoped: true, Methods: queueGroup},
		{Pattern: "/api/v1/consumer-groups/:group", Scoped: true, Methods: group},

		{Pattern: "/api/v1/traces", Scoped: true, Methods: post(h.trace.writeTrace)},
		{Pattern: "/api/v1/traces/names", Scoped: true, Methods: look(h.trace.listTraceNames)},
		{Pattern: "/api/v1/traces/by-name/:traceName", Scoped: true, Methods: look(h.trace.listTracesByName)},
		{Pattern: "/api/v1/traces/:partitionId/:transactionId", Scoped: true, Methods: look(h.trace.listTraces)},

		{Pattern: "/auth/me", Neutral: true, Methods: get(h.identity.showIdentity)},
		{Pattern: "/auth/login", Neutral: true, Methods: get(h.identity.showLogin)},
		{Pattern: "/auth/logout", Neutral: true, Methods: post(h.identity.logout)},

		{Pattern: "/api/v1/openapi.json", Neutral: true, Methods: get(showOpenAPI)},
		{Pattern: "/api/v1/cluster", Methods: get(h.cluster.showCluster)},
		{Pattern: "/api/v1/cluster/leader", Methods: get(h.cluster.showLeader)},
		{Pattern: "/api/v1/cluster/mesh", Methods: get(h.cluster.showMesh)},
		{Pattern: "/api/v1/cluster/schema", Methods: get(h.cluster.showSchema)},
		{Pattern: "/api/v1/cluster/mesh/members", Methods: get(h.mesh.listMeshMembers)},
		{Pattern: "/api/v1/cluster/mesh/keys", Methods: get(h.mesh.showMeshKeys)},
		{Pattern: "/api/v1/cluster/mesh/ping", Methods: get(h.mesh.pingMesh)},
		{
			Pattern: "/api/v1/system/cluster/leader/step-down", Formerly: "/api/v1/cluster/leader/step-down",
			Methods: post(h.cluster.stepDown),
		},
		{
			Pattern: "/api/v1/system/cluster/leader/jobs/:job/run", Formerly: "/api/v1/cluster/leader/jobs/:job/run",
			Methods: post(h.cluster.runJob),
		},
		{
			Pattern: "/api/v1/system/cluster/leader/jobs/:job", Formerly: "/api/v1/cluster/leader/jobs/:job",
			Methods: post(h.cluster.switchJob),
		},
		{
			Pattern: "/api/v1/system/cluster/mesh/keys/rotate", Formerly: "/api/v1/cluster/mesh/keys/rotate",
			Methods: post(h.mesh.rotateMeshKey),
		},
		{Pattern: "/health", Probe: true, Methods: get(h.health.showHealth)},
		{Pattern: "/health/live", Probe: true, Methods: get(h.health.live)},
		{Pattern: "/health/ready", Probe: true, Methods: get(h.health.ready)},
		{Pattern: "/status", Neutral: true, Methods: get(h.health.statusPage)},
		{Pattern: "/metrics", Methods: get(h.health.showMetrics)},
		{Pattern: "/metrics/prometheus", Methods: get(h.health.prometheus)},
	}
}
