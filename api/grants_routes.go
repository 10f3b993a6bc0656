package api

import "waggle/api/internal/web"

import "waggle/internal/domain/grant"

// routeResource checks what the URL of a restricted request names, before the handler runs.
type routeResource func(*web.Exchange) error

const groupOfQueue = "/api/v1/consumer-groups/:group/queues/:queue"

// routeResources declares what each route of a tenant touches. Any other route is closed to grants. The walk in
// test/granttest needs a case for every entry.
var routeResources = map[string]routeResource{
	// Messages.
	"POST /api/v1/push":                                 inHandler,
	"GET /api/v1/pop":                                   inHandler,
	"GET /api/v1/pop/queue/:queue":                      inHandler,
	"GET /api/v1/pop/queue/:queue/partition/:partition": inHandler,
	"POST /api/v1/pop/waits/:id/end":                    noResource,
	"POST /api/v1/ack":                                  behindID,
	"POST /api/v1/ack/batch":                            behindID,
	"POST /api/v1/lease/:leaseId/extend":                behindID,
	"POST /api/v1/transaction":                          inHandler,
	"POST /api/v1/outcome":                              anyWrite,
	"POST /api/v1/fetch":                                inHandler,
	"POST /api/v1/partitions/changed":                   inHandler,
	"GET /api/v1/resources/keys":                        queueParameter(grant.ToFetch),
	"POST /streams/v1/queries":                          inHandler,
	"POST /streams/v1/state/get":                        behindID,
	"POST /streams/v1/cycle":                            behindID,

	// Queues.
	"POST /api/v1/configure":                    inHandler,
	"POST /api/v1/configure/preview":            inHandler,
	"GET /api/v1/resources/declarations":        filtered,
	"POST /api/v1/purge":                        inHandler,
	"POST /api/v1/unmark":                       inHandler,
	"GET /api/v1/resources/queues":              filtered,
	"GET /api/v1/resources/queues/:queue":       queueInPath(0, grant.ToInspect),
	"DELETE /api/v1/resources/queues/:queue":    queueInPath(0, grant.ToManage),
	"GET /api/v1/resources/queues/:queue/depth": depthOfGroup,

	// Statistics.
	"GET /api/v1/resources/overview":              filtered,
	"GET /api/v1/resources/totals":                filtered,
	"GET /api/v1/resources/namespaces":            filtered,
	"GET /api/v1/resources/tasks":                 filtered,
	"GET /api/v1/status/queues":                   filtered,
	"GET /api/v1/status/queues/:queue":            queueInPath(0, grant.ToInspect),
	"GET /api/v1/status/delivery":                 deliveryOfGroup,
	"GET /api/v1/status/backlog":                  backlogOfGroup,
	"GET /api/v1/status/paused":                   filtered,
	"GET /api/v1/status/dead-letters":             filtered,
	"GET /api/v1/status/pending":                  filtered,
	"GET /api/v1/status/freshness":                noResource,
	"GET /api/v1/status/protocols":                queueParameter(grant.ToInspect),
	"GET /api/v1/status/versions":                 queueParameter(grant.ToInspect),
	"GET /api/v1/status/size":                     queueParameter(grant.ToInspect),
	"GET /api/v1/status/analytics":                filtered,
	"GET /api/v1/analytics/activity":              filtered,
	"GET /api/v1/analytics/group-activity":        queueParameter(grant.ToInspect),
	"GET /api/v1/analytics/queue-lag":             filtered,
	"GET /api/v1/analytics/queue-ops":             filtered,
	"GET /api/v1/analytics/queue-parked-replicas": filtered,
	"GET /api/v1/analytics/retention":             filtered,
	"GET /api/v1/analytics/workload":              filtered,
	"GET /api/v1/analytics/partition-liveness":    filtered,
	"GET /api/v1/analytics/dlq-signatures":        queueParameter(grant.ToInspect),

	// Stored messages, dead letters and traces.
	"GET /api/v1/messages":                                    filtered,
	"GET /api/v1/resources/messages":                          filtered,
	"GET /api/v1/resources/messages/:id":                      behindID,
	"GET /api/v1/status/message":                              behindID,
	"GET /api/v1/messages/:partitionId/:transactionId":        behindID,
	"DELETE /api/v1/messages/:partitionId/:transactionId":     behindID,
	"POST /api/v1/messages/:partitionId/:transactionId/retry": behindID,
	"GET /api/v1/dlq":                                         filtered,
	"GET /api/v1/resources/dead-letters":                      filtered,
	"GET /api/v1/resources/dead-letters/by-task":              filtered,
	"DELETE /api/v1/resources/dead-letters":                   queueParameter(grant.ToManage),
	"DELETE /api/v1/dlq":                                      queueParameter(grant.ToManage),
	"GET /api/v1/dlq/:id":                                     behindID,
	"DELETE /api/v1/dlq/:id":                                  behindID,
	"POST /api/v1/dlq/replay":                                 inHandler,
	"POST /api/v1/dlq/:id/replay":                             behindID,
	"POST /api/v1/dlq/:id/replay/group":                       behindID,
	"GET /api/v1/audit":                                       roleOnly,
	"POST /api/v1/traces":                                     behindID,
	"GET /api/v1/traces/:partitionId/:transactionId":          behindID,
	"GET /api/v1/traces/names":                                roleOnly,
	"GET /api/v1/traces/by-name/:traceName":                   roleOnly,

	// API keys.
	"GET /api/v1/api-keys":               roleOnly,
	"POST /api/v1/api-keys":              roleOnly,
	"POST /api/v1/api-keys/:name/rotate": roleOnly,
	"DELETE /api/v1/api-keys/:name":      roleOnly,

	// Groups in all queues.
	"GET /api/v1/consumer-groups":                      filtered,
	"GET /api/v1/consumer-groups/lagging":              filtered,
	"DELETE /api/v1/consumer-groups/lagging":           behindID,
	"GET /api/v1/consumer-groups/:group":               filtered,
	"DELETE /api/v1/consumer-groups/:group":            behindID,
	"POST /api/v1/consumer-groups/:group/subscription": behindID,

	// A group in one queue.
	"GET " + groupOfQueue:                                  groupInPath,
	"PUT " + groupOfQueue:                                  inHandler,
	"DELETE " + groupOfQueue:                               queueInPath(1, grant.ToManage),
	"POST " + groupOfQueue + "/seek":                       queueInPath(1, grant.ToManage),
	"POST " + groupOfQueue + "/partitions/:partition/seek": queueInPath(1, grant.ToManage),
	"GET " + groupOfQueue + "/messages":                    queueInPath(1, grant.ToInspect),
	"GET " + groupOfQueue + "/messages/status":             queueInPath(1, grant.ToInspect),
	"POST " + groupOfQueue + "/messages/retry":             queueInPath(1, grant.ToManage),
	"POST " + groupOfQueue + "/messages/dead-letter":       queueInPath(1, grant.ToManage),
	"POST " + groupOfQueue + "/messages/cancel":            queueInPath(1, grant.ToManage),

	// The filters that a group's workers expect.
	"GET /api/v1/resources/worker-filters":  inHandler,
	"POST /api/v1/resources/worker-filters": inHandler,

	// Tasks and flows.
	"POST /api/v1/tasks/declare":       inHandler,
	"POST /api/v1/tasks/submit":        inHandler,
	"POST /api/v1/tasks/cancel":        inHandler,
	"POST /api/v1/tasks/register":      inHandler,
	"POST /api/v1/tasks/pause":         inHandler,
	"POST /api/v1/tasks/limits/set":    inHandler,
	"POST /api/v1/tasks/limits/reset":  inHandler,
	"POST /api/v1/tasks/limits/hold":   inHandler,
	"GET /api/v1/tasks":                filtered,
	"GET /api/v1/tasks/activity":       filtered,
	"GET /api/v1/tasks/limits":         inHandler,
	"GET /api/v1/tasks/jobs":           filtered,
	"GET /api/v1/tasks/steps":          inHandler,
	"POST /api/v1/tasks/steps":         inHandler,
	"POST /api/v1/tasks/steps/batch":   inHandler,
	"POST /api/v1/tasks/suspend":       inHandler,
	"POST /api/v1/tasks/signal":        inHandler,
	"POST /api/v1/tasks/signal/forget": inHandler,
	"POST /api/v1/tasks/send":          inHandler,
	"POST /api/v1/tasks/find":          inHandler,
	"GET /api/v1/tasks/undo":           inHandler,
	"POST /api/v1/tasks/undo":          inHandler,
	"POST /api/v1/tasks/waits":         inHandler,
	"POST /api/v1/flows":               inHandler,
	"GET /api/v1/flows":                filtered,
	"GET /api/v1/flows/:id":            behindID,
	"GET /api/v1/flows/:id/jobs":       behindID,
	"GET /api/v1/flows/:id/inputs":     behindID,
	"POST /api/v1/flows/:id/cancel":    behindID,

	// Copies of unfinished work.
	"GET /api/v1/resources/copy": queueParameter(grant.ToInspect),
	"POST /api/v1/copy":          inHandler,

	// The key-value store.
	"POST /api/v1/kv":                     inHandler,
	"GET /api/v1/kv/:ns/:key":             inHandler,
	"PUT /api/v1/kv/:ns/:key":             inHandler,
	"DELETE /api/v1/kv/:ns/:key":          inHandler,
	"POST /api/v1/resources/kv/list":      inHandler,
	"GET /api/v1/resources/kv/namespaces": filtered,

	// Timers and schedules.
	"POST /api/v1/timers":                    inHandler,
	"GET /api/v1/timers/:queue":              queueInPath(0, grant.ToInspect),
	"GET /api/v1/timers/:queue/:timerKey":    inHandler,
	"DELETE /api/v1/timers/:queue/:timerKey": inHandler,
	"GET /api/v1/resources/timers":           filtered,
	"GET /api/v1/schedules":                  filtered,
	"GET /api/v1/schedules/:name":            behindID,
	"PUT /api/v1/schedules/:name":            behindID,
	"DELETE /api/v1/schedules/:name":         behindID,
	"POST /api/v1/schedules/:name/run":       behindID,

	// Ephemeral queues.
	"POST /api/v1/ephemeral/push":               inHandler,
	"GET /api/v1/ephemeral/pop":                 inHandler,
	"POST /api/v1/ephemeral/ack":                inHandler,
	"POST /api/v1/ephemeral/configure":          inHandler,
	"POST /api/v1/ephemeral/reset":              inHandler,
	"DELETE /api/v1/ephemeral/queue/:queue":     inHandler,
	"GET /api/v1/ephemeral/queues":              filtered,
	"GET /api/v1/ephemeral/queues/:queue/depth": inHandler,

	// Others.
	"GET /api/v1/brokers":      noResource,
	"GET /api/v1/openapi.json": noResource,
}

var (
	// roleOnly closes a route to grants.
	roleOnly routeResource
	// inHandler is for names that the handler, or the service that it calls, checks once they are decoded.
	inHandler routeResource = noResource
	// behindID is for a queue that only the database knows. The code that finds it calls grant.Require.
	behindID routeResource = noResource
)

func noResource(*web.Exchange) error { return nil }

// filtered is for lists and sums, which leave out what is not granted. Asking for such a queue by name is refused.
func filtered(x *web.Exchange) error {
	queue := parseQuery(x.R.URL.RawQuery).loose("queue")
	if queue == "" {
		return nil
	}
	return x.Access.Check(grant.ToInspect(queue))
}

func queueInPath(position int, need func(queue string) grant.Need) routeResource {
	return func(x *web.Exchange) error { return x.Access.Check(need(x.Names[position])) }
}

func queueParameter(need func(queue string) grant.Need) routeResource {
	return func(x *web.Exchange) error { return x.Access.Check(need(parseQuery(x.R.URL.RawQuery).loose("queue"))) }
}

func groupInPath(x *web.Exchange) error {
	return x.Access.Check(grant.ToInspectGroup(x.Names[1], groupName(x.Names[0])))
}

func depthOfGroup(x *web.Exchange) error {
	group := parseQuery(x.R.URL.RawQuery).loose("group")
	return x.Access.Check(grant.ToInspectGroup(x.Names[0], group))
}

// deliveryOfGroup lets a worker read the brief form, which has the queue's back-off.
func deliveryOfGroup(x *web.Exchange) error {
	parameters := parseQuery(x.R.URL.RawQuery)
	queue := parameters.loose("queue")
	if parameters.loose("brief") == "true" {
		return x.Access.Check(grant.ToInspectGroup(queue, parameters.loose("group")))
	}
	return x.Access.Check(grant.ToInspect(queue))
}
