package api

import (
	"slices"
	"strings"
)

// Pops and pushes warn of every name that they ignore, because an ignored filter, group or delay changes which
// messages are delivered. Atomic requests refuse such names (atomic_fields.go), and other routes warn only of near
// misses.

// The fields that each object of a push accepts. The contract accepts traceId and producerSub on every item, although
// it ignores them in most places.
var (
	pushBodyFields = []string{"items"}
	pushItemFields = []string{
		"queue", "partition", "payload", "transactionId", "key", "headers", "schemaVersion", "delayMs", "deliverAt",
		"traceId", "producerSub", "payloadBase64", "wire",
	}
)

const (
	useFilter = "set filter or topics in the group's settings"
	usePath   = "name it in the path: /api/v1/pop/queue/QUEUE/partition/PARTITION"
)

// popAdvice covers the names that other brokers use for pop parameters. Its keys are normalized.
var popAdvice = map[string]string{
	"commitondelivery": didYouMean("autoAck"),
	"autocommit":       didYouMean("autoAck"),
	"noack":            didYouMean("autoAck"),
	"groupid":          didYouMean("consumerGroup"),
	"limit":            didYouMean("batch"),
	"count":            didYouMean("batch"),
	"max":              didYouMean("batch"),
	"maxmessages":      didYouMean("batch"),
	"where":            useFilter,
	"filter":           useFilter,
	"topics":           useFilter,
}

// pushSynonyms maps the normalized names that other brokers use to push fields.
var pushSynonyms = map[string]string{
	"data": "payload", "body": "payload", "value": "payload",
	"id": "transactionId", "messageid": "transactionId", "idempotencykey": "transactionId", "txn": "transactionId",
	"groupid": "key", "messagegroupid": "key", "partitionkey": "key", "orderingkey": "key",
	"delay": "delayMs", "delayseconds": "delayMs",
	"topic": "queue", "messages": "items",
}

func didYouMean(name string) string { return "did you mean " + name + "?" }

func normalizeName(name string) string { return strings.ToLower(separators.Replace(name)) }

// warnIgnored warns of an unknown name. advice may be empty.
func (x *exchange) warnIgnored(subject, name, advice string) {
	if advice == "" {
		x.warn(subject, name, "is unknown and ignored")
		return
	}
	x.warn(subject, name, "is ignored; "+advice)
}

// checkPopParameter warns of a query parameter that the pop's own route does not list.
func (x *exchange) checkPopParameter(name string) {
	switch name {
	case "", "_": // an empty pair, and the usual cache buster
	case "namespace", "task": // the contract's clients send them with every form of pop
	case "queue", "partition":
		x.warnIgnored("parameter", name, usePath)
	default:
		x.warnUnknownPopName("parameter", name)
	}
}

// warnUnknownPopName serves query parameters and the members of a pop object.
func (x *exchange) warnUnknownPopName(subject, name string) {
	if x.hasAllWarnings() {
		return
	}

	advice := popAdvice[normalizeName(name)]
	if advice == "" {
		known := x.server.parameters[operation{"GET", discoveryPopPattern}]
		if meant := nearest(name, known); meant != "" {
			advice = didYouMean(meant)
		}
	}
	x.warnIgnored(subject, name, advice)
}

func (x *exchange) warnUnknownPushField(name string, known []string) {
	if x.hasAllWarnings() {
		return
	}

	if slices.Contains(pushItemFields, name) {
		x.warn("field", name, "is ignored here; set it in each item")
		return
	}

	advice := ""
	if meant := meantPushField(name, known); meant != "" {
		advice = didYouMean(meant)
	}
	x.warnIgnored("field", name, advice)
}

func meantPushField(name string, known []string) string {
	if synonym := pushSynonyms[normalizeName(name)]; slices.Contains(known, synonym) {
		return synonym
	}

	candidates := make([]parameter, len(known))
	for i := range known {
		candidates[i].Name = known[i]
	}
	return nearest(name, candidates)
}

// unknownNames collects the first distinct unknown names of a body, as many as can be reported.
type unknownNames []string

// maxUnknownName is more bytes than a warning quotes.
const maxUnknownName = 256

func (u *unknownNames) add(name []byte) {
	if len(*u) == maxWarnings {
		return
	}

	name = name[:min(len(name), maxUnknownName)]
	for _, seen := range *u {
		if seen == string(name) {
			return
		}
	}
	*u = append(*u, string(name))
}
