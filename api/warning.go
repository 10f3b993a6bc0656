package api

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"go.uber.org/zap"

	"waggle/broker"
)

// Where the contract ignores a name or prescribes a fallback for a value, the response stays the same and carries a warning.

const (
	warningHeader = "Waggle-Warning"
	maxWarnings   = 4
	// warningLogInterval is the least time between two logged warnings of one route.
	warningLogInterval = time.Minute
)

// warn adds a warning about a text from the request. The text is shortened and quoted in ASCII.
func (x *exchange) warn(subject, text, consequence string) {
	if x.hasAllWarnings() {
		return
	}

	header := x.w.Header()
	warning := fmt.Sprintf("%s %+.64q %s", subject, text, consequence)
	if slices.Contains(header[warningHeader], warning) {
		return
	}
	header.Add(warningHeader, warning)
	if x.server.warned.due(x.pattern, x.started) {
		x.server.logger.Warn("request has an unrecognized name or value", zap.String("code", "WG0520"), zap.String("route", x.pattern),
			zap.String("client", x.r.RemoteAddr), zap.String("warning", warning))
	}
}

// hasAllWarnings reports whether the response can take no more warnings.
func (x *exchange) hasAllWarnings() bool { return len(x.w.Header()[warningHeader]) == maxWarnings }

// warningLog rate-limits log lines by route.
type warningLog struct {
	mu   sync.Mutex // guards last
	last map[string]time.Time
}

func (l *warningLog) due(route string, now time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if now.Sub(l.last[route]) < warningLogInterval {
		return false
	}
	if l.last == nil {
		l.last = map[string]time.Time{}
	}
	l.last[route] = now
	return true
}

// parameter is a parameter as the OpenAPI document describes it.
type parameter struct {
	Ref      string `json:"$ref"`
	Name, In string
	Schema   struct{ Type string }
}

type operation struct{ method, pattern string }

// queryParameters lists the query parameters of each operation in an OpenAPI document.
func queryParameters(document []byte) (map[operation][]parameter, error) {
	var described struct {
		Paths      map[string]map[string]struct{ Parameters []parameter }
		Components struct{ Parameters map[string]parameter }
	}
	if err := json.Unmarshal(document, &described); err != nil {
		return nil, fmt.Errorf("read OpenAPI parameters: %w", err)
	}
	all, toPattern := map[operation][]parameter{}, strings.NewReplacer("{", ":", "}", "")
	for path, methods := range described.Paths {
		for method, o := range methods {
			for i, p := range o.Parameters {
				if name, ok := strings.CutPrefix(p.Ref, "#/components/parameters/"); ok {
					o.Parameters[i] = described.Components.Parameters[name]
				}
			}
			all[operation{strings.ToUpper(method), toPattern.Replace(path)}] = slices.DeleteFunc(o.Parameters, func(p parameter) bool { return p.In != "query" })
		}
	}
	return all, nil
}

// discoveryPopPattern is the route that lists every pop parameter. The other pop routes lie below it.
const discoveryPopPattern = "/api/v1/pop"

// checkQuery warns of near misses among the parameter names, of all unknown parameters of a pop, and of values that
// are not of their parameter's type.
func (x *exchange) checkQuery() {
	if x.r.URL.RawQuery == "" {
		return
	}
	known := x.server.parameters[operation{x.r.Method, x.pattern}]
	for pair := range strings.SplitSeq(x.r.URL.RawQuery, "&") {
		name, value, _ := strings.Cut(pair, "=")
		name = percentDecode(name, true)
		if i := slices.IndexFunc(known, func(p parameter) bool { return p.Name == name }); i >= 0 {
			if kind := known[i].Schema.Type; value != "" && !isOfType(value, kind) {
				x.warn(name, value, "is not a valid "+kind)
			}
		} else if strings.HasPrefix(x.pattern, discoveryPopPattern) {
			x.checkPopParameter(name)
		} else if meant := nearest(name, known); meant != "" {
			x.warn("parameter", name, "is ignored; did you mean "+meant+"?")
		}
	}
}

func isOfType(value, kind string) bool {
	switch kind {
	case "integer":
		_, err := strconv.Atoi(value)
		return err == nil
	case "boolean":
		return slices.Contains([]string{"true", "false", "1", "0", "yes", "no"}, strings.ToLower(value))
	}
	return true
}

var separators = strings.NewReplacer("_", "", "-", "")

// nearest returns the known name that shares the longest beginning and end with name, if that is most of the shorter of the two.
func nearest(name string, known []parameter) (meant string) {
	a, best := strings.ToLower(separators.Replace(name)), 2
	for _, p := range known {
		b := strings.ToLower(p.Name)
		shorter, head, tail := min(len(a), len(b)), 0, 0
		for head < shorter && a[head] == b[head] {
			head++
		}
		for head+tail < shorter && a[len(a)-1-tail] == b[len(b)-1-tail] {
			tail++
		}
		if shared := head + tail; shared > best && shared >= shorter-2 {
			meant, best = p.Name, shared
		}
	}
	return meant
}

// ackFields are the fields of an ack whose absence silently changes the result.
var ackFields = []string{"consumerGroup", "status", "leaseId", "delayMs", "preferQueueBackoff"}

// misspelledField returns the known field that an unknown one is another spelling of, or nothing. It is stricter than nearest, because
// clients send whole messages back as acks.
func misspelledField(name []byte, known []string) string {
	text := separators.Replace(string(name))
	if text == "group" {
		text = "consumerGroup"
	}
	for _, field := range known {
		if strings.EqualFold(text, field) && string(name) != field {
			return field
		}
	}
	return ""
}

func (x *exchange) checkField(name []byte, known []string) {
	if meant := misspelledField(name, known); meant != "" {
		x.warn("field", string(name), "is ignored; did you mean "+meant+"?")
	}
}

// checkSubscription warns of a start position that the contract replaces by a fallback.
func (x *exchange) checkSubscription(request *broker.PopRequest) {
	switch keyword(request.SubscriptionMode) {
	case "", "new", "new-only", "all", "earliest", "from_beginning":
	default:
		x.warn("subscriptionMode", request.SubscriptionMode, "is unknown and means all; use all or new")
	}
	if from := request.SubscriptionFrom; from != "" && keyword(from) != "now" {
		fallback := "skips the backlog"
		if request.Pinned {
			fallback = "starts at the oldest message"
		}
		if _, err := broker.ParseTimestamp(from); err != nil {
			x.warn("subscriptionFrom", from, "is not an ISO 8601 time, so a new group "+fallback)
		}
	}
}

// keyword normalizes a value from a fixed list.
func keyword(text string) string { return strings.ToLower(strings.TrimSpace(text)) }
