package connector

import (
	"reflect"
	"slices"
	"strings"
)

var sectionOfKind = map[string]string{"source": "sources", "destination": "destinations", "outbox": "outboxes"}

// connectionKeys are the keys of a connector that have no effect on what becomes of a message.
var connectionKeys = slices.Concat(
	[]string{"auth", "signingSecret", "headers", "baseUrl", "url", "connectionUrl", "databaseUrl", "tenant", "tls"},
	[]string{"queueName", "groupId", "stream", "durable", "filterSubject", "exchange"},
	[]string{"endpoint", "region", "accessKeyId", "secretAccessKey", "sessionToken", "role"},
	keyNames(reflect.TypeFor[Connection]()),
)

// Offline loads a file for a use of one connector that makes no connection. Errors in other connectors, and in the
// keys that serve only to connect or to authenticate, are ignored, so the result must never be run. kind is source,
// destination, outbox, or empty for all.
func Offline(kind, name string) Option {
	var used []string
	for other, section := range sectionOfKind {
		if kind == "" || kind == other {
			used = append(used, section+"."+name)
		}
	}
	return func(d *decoder) { d.offline = used }
}

func keyNames(structure reflect.Type) []string {
	var names []string
	for _, k := range keysOf(structure) {
		names = append(names, k.name)
	}
	return names
}

// isIrrelevant reports whether Offline ignores an error.
func (d *decoder) isIrrelevant(err *FileError) bool {
	if d.offline == nil || d.exhausted {
		return false
	}

	// A connector's name can contain dots.
	owner, key := err.Path, ""
	for owner != "" {
		if _, isConnector := d.digests[owner]; isConnector {
			break
		}
		parent := parentOf(owner)
		owner, key = parent, strings.TrimPrefix(owner[len(parent):], ".")
	}

	switch {
	case owner == "":
		return false
	case !slices.Contains(d.offline, owner):
		return true
	default: // auth.type selects a source's default ID
		return slices.Contains(connectionKeys, key) && err.Path != owner+".auth.type"
	}
}
