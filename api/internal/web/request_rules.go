package web

import (
	"slices"
	"strings"
)

// requestRules hold what the OpenAPI document cannot say about the check of a request.
type requestRules struct {
	// hot routes check their body only if their decoder has met an unknown or repeated key, which saves a pass over it.
	hot bool
	// ownNames is set if the handler refuses unknown fields itself, because they depend on the kind of operation or
	// its errors have another form. Only repeated fields are left to check.
	ownNames bool
	// ownQuery is set if the handler refuses unknown, invalid and repeated parameters itself.
	ownQuery bool
	// ownValues is set if the handler refuses invalid and repeated parameters in the words of Queen.
	ownValues bool
	// anyBody is set if the handler would take a body that is no JSON object for an empty one.
	anyBody bool
	// resets is set if a null or empty value restores a default, and so is not accepted under an unknown name.
	resets bool
}

const (
	pushPattern      = "/api/v1/push"
	ackPattern       = "/api/v1/ack"
	ackBatchPattern  = "/api/v1/ack/batch"
	configurePattern = "/api/v1/configure"
	// discoveryPopPattern is the route that lists every pop parameter. The other pop routes lie below it.
	discoveryPopPattern = "/api/v1/pop"
)

// uncheckedRoutes take the requests of programs that know nothing of waggle. So do probes and neutral routes.
var uncheckedRoutes = []string{"/inbox/:source", "/metrics", "/metrics/prometheus"}

var rulesOfRoutes = map[string]requestRules{
	pushPattern:     {hot: true},
	ackPattern:      {hot: true},
	ackBatchPattern: {hot: true},

	discoveryPopPattern:                             {ownValues: true},
	"/api/v1/pop/queue/:queue":                      {ownValues: true},
	"/api/v1/pop/queue/:queue/partition/:partition": {ownValues: true},
	ephemeralPop:                                    {ownValues: true},

	configurePattern: {resets: true},
	"/api/v1/consumer-groups/:group/queues/:queue": {resets: true},

	"/api/v1/lease/:leaseId/extend":                      {anyBody: true},
	"/api/v1/messages/:partitionId/:transactionId/retry": {ownNames: true, anyBody: true},

	"/api/v1/tasks/jobs":                   {ownQuery: true},
	"/api/v1/kv/:ns/:key":                  {ownNames: true, ownQuery: true},
	"/api/v1/dlq/replay":                   {ownNames: true, ownQuery: true},
	"/api/v1/system/outboxes/:name/replay": {ownNames: true, ownQuery: true},
}

// routesWithOwnNames has the prefixes of further routes with requestRules.ownNames.
var routesWithOwnNames = []string{
	"/api/v1/transaction", "/streams/v1/cycle", "/api/v1/kv", "/api/v1/timers", "/api/v1/ephemeral/push",
	"/api/v1/dlq/:id/replay", "/api/v1/flows", "/api/v1/tasks/", "/api/v1/copy", "/api/v1/schedules/",
	"/api/v1/api-keys", "/api/v1/consumer-groups/:group/queues/:queue/messages/cancel",
}

// ConfiguredFields let a client send the response of a configure back.
var ConfiguredFields = []string{"configured", "queueId", "partitionId", "optionsVersion", "ignored", "warnings"}

// applyRules also adds the names that are accepted without being described.
func (s *Shape) applyRules(pattern string) {
	s.requestRules = rulesOfRoutes[pattern]
	covers := func(prefix string) bool { return strings.HasPrefix(pattern, prefix) }
	s.ownNames = s.hasBody && (s.ownNames || slices.ContainsFunc(routesWithOwnNames, covers))
	s.anyBody = s.anyBody || !s.hasBody

	s.parameterNames.Tolerated = []string{"_"} // the usual cache buster
	if covers(discoveryPopPattern) {
		// Queen's clients send these with every form of pop.
		s.parameterNames.Tolerated = append(s.parameterNames.Tolerated, "namespace", "task")
		s.parameterNames.Advice = popAdvice
	}

	switch pattern {
	case pushPattern:
		s.body.Tolerated = []string{"producerSub"}
		s.body.members["items"].element.Tolerated = []string{"traceId", "producerSub"}
	case ackPattern:
		s.body.Tolerated = PoppedFields
	case ackBatchPattern:
		s.body.members["acknowledgments"].element.add("consumerGroup", nil)
		s.body.members["acknowledgments"].element.Tolerated = PoppedFields
		s.body.members["pop"].Advice = popAdvice
	case "/api/v1/ephemeral/ack":
		s.body.members["acks"].element.Tolerated = []string{"partition", "attempts", "payload"}
	case "/api/v1/configure/preview":
		s.body.Tolerated = []string{"note", "omitted"}
	case configurePattern:
		s.body.allowOptionsAnywhere()
	}
}

// allowOptionsAnywhere lets the options of a configure stand beside "options", and namespace and task in it.
func (s *valueShape) allowOptionsAnywhere() {
	options := s.members["options"]
	options.add("namespace", nil)
	options.add("task", nil)
	for _, name := range options.Names {
		s.add(name, nil)
	}
	s.Tolerated = ConfiguredFields
}

// PoppedFields let a client send a popped message back as its ack.
var PoppedFields = []string{
	"id", "transactionId", "traceId", "data", "producerSub", "createdAt", "queue", "partitionId", "partition",
	"leaseId", "consumerGroup", "deliveryAttempt", "offset", "key", "headers", "schemaVersion", "wire",
}
