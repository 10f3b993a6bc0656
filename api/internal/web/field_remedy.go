package web

import (
	"slices"
	"strings"

	"waggle/internal/lib/spelling"
)

const (
	useFilter = "set filter or topics in the group's settings"
	usePath   = "name it in the path: /api/v1/pop/queue/QUEUE/partition/PARTITION"
)

// popAdvice covers the parameters that the pops of other brokers have.
var popAdvice = map[string]string{
	"where": useFilter, "filter": useFilter, "topics": useFilter, "queue": usePath, "partition": usePath,
}

// synonyms maps the normalized names that other brokers use to the fields that they may stand for.
var synonyms = map[string][]string{
	"data": {"payload"}, "body": {"payload"}, "value": {"payload"},
	"id": {"transactionId"}, "messageid": {"transactionId"}, "idempotencykey": {"transactionId"},
	"txn": {"transactionId"}, "topic": {"queue"}, "messages": {"items"},
	"delay": {"delayMs"}, "delayseconds": {"delayMs"},
	"state": {"status"}, "outcome": {"status"}, "success": {"status"},
	"group": {"consumerGroup"}, "groupid": {"key", "consumerGroup"}, "consumergroup": {"group"},
	"messagegroupid": {"key"}, "partitionkey": {"key"}, "orderingkey": {"key"},
	"commitondelivery": {"autoAck"}, "autocommit": {"autoAck"}, "noack": {"autoAck"},
	"limit": {"batch"}, "count": {"batch"}, "max": {"batch"}, "maxmessages": {"batch"},
}

// FieldSet lists the fields that one kind of object accepts.
type FieldSet struct {
	// Of names the object in errors.
	Of    string
	Names []string
	// Tolerated are accepted as well, but not suggested: clients send them, and ignoring them loses nothing.
	Tolerated []string
	// Advice holds the remedies for fields that exist elsewhere.
	Advice map[string]string
}

// Remedy says what to do about an unknown name. kind is "fields" or "parameters".
func (s *FieldSet) Remedy(name, kind string) string {
	if advice := s.Advice[name]; advice != "" {
		return "remove it, and " + advice
	}
	if meant := meantName(name, s.Names); meant != "" {
		return "remove it, or did you mean " + meant + "?"
	}
	if len(s.Names) == 0 {
		return "remove it; this route takes no " + kind
	}
	return "remove it; the " + kind + " are " + strings.Join(s.Names, ", ")
}

var separators = strings.NewReplacer("_", "", "-", "")

func normalizeName(name string) string { return strings.ToLower(separators.Replace(name)) }

// meantName returns the known name that an unknown one most likely stands for, or "".
func meantName(name string, known []string) string {
	normalized := normalizeName(spelling.Clip(name, MaxQuotedName))
	for _, candidate := range known {
		if normalizeName(candidate) == normalized {
			return candidate
		}
	}
	for _, synonym := range synonyms[normalized] {
		if slices.Contains(known, synonym) {
			return synonym
		}
	}
	if meant := spelling.NearMiss(normalized, known); meant != "" {
		return meant
	}
	return sharingEnds(normalized, known)
}

// sharingEnds returns the known name that shares the longest beginning and end with a normalized one, if that is most
// of the shorter of the two.
func sharingEnds(name string, known []string) (meant string) {
	best := 2
	for _, candidate := range known {
		other := normalizeName(candidate)
		shorter, head, tail := min(len(name), len(other)), 0, 0
		for head < shorter && name[head] == other[head] {
			head++
		}
		for head+tail < shorter && name[len(name)-1-tail] == other[len(other)-1-tail] {
			tail++
		}
		if shared := head + tail; shared > best && shared >= shorter-2 {
			meant, best = candidate, shared
		}
	}
	return meant
}
