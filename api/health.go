package api

import (
	"context"
	"net/http"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/common/expfmt"
	"go.uber.org/zap"

	"waggle/api/internal/web"
	"waggle/api/jsonwire"
	"waggle/broker"
	"waggle/fault"
	"waggle/feature/discovery"
	"waggle/internal/domain/discoverywire"
	"waggle/internal/domain/longpoll"
)

// engine is what this server calls itself where the contract lets a clone say so.
const engine = "waggle"

// healthHandlers serves the probes and the metrics.
type healthHandlers struct {
	health        Health
	process       Process
	spool         Spool
	waits         *longpoll.Registry
	discovery     *discovery.Service
	gatherer      prometheus.Gatherer
	version       string
	healthTimeout time.Duration
}

// showHealth is GET /health: it checks that the broker can write to the database.
func (s *healthHandlers) showHealth(x *web.Exchange) {
	ctx, cancel := context.WithTimeout(x.Context(), s.healthTimeout)
	defer cancel()
	err := s.health.Database(ctx)
	status := http.StatusOK
	var cause fault.Cause
	if err != nil {
		cause = broker.CauseOf(err)
		x.Logger().Warn("database health check failed", zap.String("code", "WG0502"), zap.Error(err))
		status = http.StatusServiceUnavailable
	}
	x.Answer(status, func(dst []byte) []byte { return appendHealth(dst, err == nil, s.version, cause) })
}

func appendHealth(dst []byte, healthy bool, version string, cause fault.Cause) []byte {
	state, database := "healthy", "connected"
	if !healthy {
		state, database = "unhealthy", "disconnected"
	}
	dst = append(dst, `{"status":"`+state+`","database":"`+database+`","engine":"`+engine+`","version":`...)
	return append(web.AppendCause(jsonwire.AppendString(dst, version), cause), '}')
}

var alive = []byte(`{"live":true}`)

// live is GET /health/live: the process runs and answers. It is also the probe of clients, so it must wait for nothing.
func (s *healthHandlers) live(x *web.Exchange) {
	if s.waits.AllowsLong() {
		x.W.Header().Set(longpoll.LongHeader, "true")
	}
	if reason := s.unready(x); reason != "" {
		x.W.Header().Set(discoverywire.UnreadyHeader, reason)
	}
	if !x.ForeignHost { // a client must not learn a route on which its requests would be refused
		s.discovery.Prove(x.R, x.W.Header())
	}
	x.JSON(http.StatusOK, alive)
}

// unready returns why clients should prefer other brokers, or nothing.
func (s *healthHandlers) unready(x *web.Exchange) string {
	readiness := s.health.Readiness()
	switch {
	case x.Draining():
		return discoverywire.UnreadyDraining
	case readiness.LacksDatabase:
		return discoverywire.UnreadyDatabase
	case !readiness.Ready:
		return discoverywire.UnreadyOther
	}
	return ""
}

// ready is GET /health/ready: whether a load balancer should send traffic here.
func (s *healthHandlers) ready(x *web.Exchange) {
	readiness := s.health.Readiness()
	status := http.StatusOK
	if !readiness.Ready {
		status = http.StatusServiceUnavailable
	}
	x.Answer(status, func(dst []byte) []byte { return appendReadiness(dst, readiness) })
}

func appendReadiness(dst []byte, readiness Readiness) []byte {
	if readiness.Ready {
		return append(dst, `{"ready":true}`...)
	}
	dst = append(dst, `{"ready":false`...)
	if readiness.Code != "" {
		dst = appendField(dst, `,"code":`, readiness.Code)
	}
	dst = append(dst, `,"reason":`...)
	return append(jsonwire.AppendString(dst, readiness.Reason), '}')
}

// statusPage is GET /status.
func (s *healthHandlers) statusPage(x *web.Exchange) {
	x.JSON(http.StatusOK, []byte(`{"status":"ok","engine":"`+engine+`"}`))
}

var contentMetrics = []string{"text/plain; version=0.0.4; charset=utf-8"}

// prometheus is GET /metrics/prometheus. It is written here and not by promhttp because the contract fixes the
// Content-Type, to which promhttp adds a parameter. A collector that fails costs its own families only.
func (s *healthHandlers) prometheus(x *web.Exchange) {
	families, err := s.gatherer.Gather()
	if err != nil {
		x.Logger().Warn("some metrics are missing", zap.String("code", "WG0503"), zap.Error(err))
	}
	b := web.TakeBuffer()
	defer b.Release()
	encoder := expfmt.NewEncoder(b, expfmt.NewFormat(expfmt.TypeTextPlain))
	for _, family := range families {
		if err := encoder.Encode(family); err != nil {
			x.Logger().Warn("metric cannot be written", zap.String("code", "WG0504"),
				zap.String("family", family.GetName()), zap.Error(err))
		}
	}
	x.W.Header().Set("Cache-Control", "no-cache, no-store")
	x.Begin(http.StatusOK, contentMetrics, len(b.Data))
	_ = x.Write(b.Data)
}

func appendFlag(dst []byte, before string, value bool) []byte {
	return strconv.AppendBool(append(dst, before...), value)
}

// showBuffers is GET /api/v1/status/buffers.
func (s *healthHandlers) showBuffers(x *web.Exchange) {
	ctx, cancel := context.WithTimeout(x.Context(), s.healthTimeout)
	defer cancel()
	healthy := s.health.Database(ctx) == nil
	x.Answer(http.StatusOK, func(dst []byte) []byte {
		status := spoolStatus(s.spool)
		dst = appendCount(appendCount(dst, `{"pending":`, status.PendingMessages), `,"failed":`, status.FailedMessages)
		return append(appendFlag(dst, `,"dbHealthy":`, healthy), `,"worker":0}`...)
	})
}
