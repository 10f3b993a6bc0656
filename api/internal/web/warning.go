package api

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"go.uber.org/zap"
)

// A response carries a warning if a part of its request has had no effect.
const (
	warningHeader = "Waggle-Warning"
	maxWarnings   = 4
	// warningLogInterval is the least time between two logged warnings of one route.
	warningLogInterval = time.Minute
)

// warn adds a warning about a text from the request. The text is shortened and quoted in ASCII.
func (x *exchange) warn(subject, text, consequence string) {
	x.addWarning(fmt.Sprintf("%s %+.64q %s", subject, text, consequence))
}

func (x *exchange) addWarning(warning string) {
	header := x.w.Header()
	if x.hasAllWarnings() || slices.Contains(header[warningHeader], warning) {
		return
	}
	header.Add(warningHeader, warning)
	x.logWarning(warning)
}

func (x *exchange) logWarning(warning string) {
	if x.server.warned.due(x.pattern, x.started) {
		x.server.logger.Warn("request has an unrecognized name or value", zap.String("code", "WG0520"),
			zap.String("route", x.pattern), zap.String("client", x.r.RemoteAddr), zap.String("warning", warning))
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

// keyword normalizes a value from a fixed list.
func keyword(text string) string { return strings.ToLower(strings.TrimSpace(text)) }
