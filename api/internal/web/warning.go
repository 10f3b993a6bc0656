package web

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"
)

// A response carries a warning if a part of its request has had no effect.
const (
	WarningHeader = "Waggle-Warning"
	maxWarnings   = 4
	// warningLogInterval is the least time between two logged warnings of one route.
	warningLogInterval = time.Minute
)

// Warn adds a warning about a text from the request. The text is shortened and quoted in ASCII.
func (x *Exchange) Warn(subject, text, consequence string) {
	x.addWarning(fmt.Sprintf("%s %+.64q %s", subject, text, consequence))
}

func (x *Exchange) addWarning(warning string) {
	header := x.W.Header()
	if x.hasAllWarnings() || slices.Contains(header[WarningHeader], warning) {
		return
	}
	header.Add(WarningHeader, warning)
	x.logWarning(warning)
}

func (x *Exchange) logWarning(warning string) {
	if x.env.warned.due(x.Pattern, x.Started) {
		x.env.Logger.Warn("request has an unrecognized name or value", zap.String("code", "WG0520"),
			zap.String("route", x.Pattern), zap.String("client", x.R.RemoteAddr), zap.String("warning", warning))
	}
}

// hasAllWarnings reports whether the response can take no more warnings.
func (x *Exchange) hasAllWarnings() bool { return len(x.W.Header()[WarningHeader]) == maxWarnings }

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

// WarnOfOptions adds warnings of package ineffective, which contain no text from the request.
func (x *Exchange) WarnOfOptions(warnings []string) {
	for _, warning := range warnings {
		if !x.hasAllWarnings() {
			x.W.Header().Add(WarningHeader, warning)
		}
	}
}
