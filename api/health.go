package api

import (
	"context"
	"net/http"
	"strconv"

	"github.com/prometheus/common/expfmt"
	"go.uber.org/zap"

	"waggle/api/jsonwire"
	"waggle/broker"
	"waggle/fault"
	"waggle/internal/domain/longpoll"
)

// engine is what this server calls itself where the contract lets a clone say so.
const engine = "waggle"

// health is GET /health: it checks that the broker can write to the database.
func (s *Server) health(x *exchange) {
	ctx, cancel := context.WithTimeout(x.r.Context(), s.settings.HealthTimeout)
	defer cancel()
	err := s.parts.Health.Database(ctx)
	status := http.StatusOK
	var cause fault.Cause
	if err != nil {
		cause = broker.CauseOf(err)
		s.logger.Warn("database health check failed", zap.String("code", "WG0502"), zap.Error(err))
		status = http.StatusServiceUnavailable
	}
	x.answer(status, func(dst []byte) []byte { return appendHealth(dst, err == nil, s.settings.Version, cause) })
}

func appendHealth(dst []byte, healthy bool, version string, cause fault.Cause) []byte {
	state, database := "healthy", "connected"
	if !healthy {
		state, database = "unhealthy", "disconnected"
	}
	dst = append(dst, `{"status":"`+state+`","database":"`+database+`","engine":"`+engine+`","version":`...)
	return append(appendCause(jsonwire.AppendString(dst, version), cause), '}')
}

var alive = []byte(`{"live":true}`)

// live is GET /health/live: the process runs and answers.
func (s *Server) live(x *exchange) {
	if s.parts.Waits != nil && s.parts.Waits.AllowsLong() {
		x.w.Header().Set(longpoll.LongHeader, "true")
	}
	x.json(http.StatusOK, alive)
}

// ready is GET /health/ready: whether a load balancer should send traffic here.
func (s *Server) ready(x *exchange) {
	readiness := s.parts.Health.Readiness()
	status := http.StatusOK
	if !readiness.Ready {
		status = http.StatusServiceUnavailable
	}
	x.answer(status, func(dst []byte) []byte { return appendReadiness(dst, readiness) })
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
func (s *Server) statusPage(x *exchange) {
	x.json(http.StatusOK, []byte(`{"status":"ok","engine":"`+engine+`"}`))
}

var contentMetrics = []string{"text/plain; version=0.0.4; charset=utf-8"}

// prometheus is GET /metrics/prometheus. It is written here and not by promhttp because the contract fixes the
// Content-Type, to which promhttp adds a parameter. A collector that fails costs its own families only.
func (s *Server) prometheus(x *exchange) {
	families, err := s.parts.Gatherer.Gather()
	if err != nil {
		s.logger.Warn("some metrics are missing", zap.String("code", "WG0503"), zap.Error(err))
	}
	b := takeBuffer()
	defer b.release()
	encoder := expfmt.NewEncoder(b, expfmt.NewFormat(expfmt.TypeTextPlain))
	for _, family := range families {
		if err := encoder.Encode(family); err != nil {
			s.logger.Warn("metric cannot be written", zap.String("code", "WG0504"), zap.String("family", family.GetName()), zap.Error(err))
		}
	}
	x.w.Header().Set("Cache-Control", "no-cache, no-store")
	x.begin(http.StatusOK, contentMetrics, len(b.data))
	_ = x.write(b.data)
}

// Write makes a buffer an io.Writer.
func (b *buffer) Write(p []byte) (int, error) {
	b.data = append(b.data, p...)
	return len(p), nil
}

func appendFlag(dst []byte, before string, value bool) []byte {
	return strconv.AppendBool(append(dst, before...), value)
}
