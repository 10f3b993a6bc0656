package api

import (
	"context"
	"net/http"

	"go.uber.org/zap"

	"waggle/api/jsonwire"
)

// Maintenance is the switch that keeps every pop of the cluster empty. It is stored, so it outlives every broker.
type Maintenance interface {
	PopMaintenance(ctx context.Context) (bool, error)
	SetPopMaintenance(ctx context.Context, on bool) error
}

const (
	popMaintenanceOn  = "Pop maintenance mode ENABLED. All POP operations will return empty arrays."
	popMaintenanceOff = "Pop maintenance mode is OFF. Normal operation."
)

// showMaintenance is GET /api/v1/system/maintenance. It never fails: a database that does not answer leaves what this
// broker last heard.
func (s *Server) showMaintenance(x *exchange) {
	on, err := s.parts.Maintenance.PopMaintenance(x.r.Context())
	if err != nil {
		s.logger.Warn("could not read the pop maintenance setting", zap.String("code", "WG0505"), zap.Error(err))
		on = s.parts.Broker.PopsPaused()
	}
	x.answer(http.StatusOK, func(dst []byte) []byte {
		status := s.spoolStatus()
		dst = appendFlag(appendFlag(dst, `{"maintenanceMode":`, status.Maintenance), `,"popMaintenanceMode":`, on)
		dst = appendCount(appendBuffered(dst, status), `,"bufferStats":{"pendingCount":`, status.PendingMessages)
		dst = appendFlag(appendCount(dst, `,"failedCount":`, status.FailedMessages), `,"dbHealthy":`, err == nil)
		dst = appendCount(appendCount(dst, `,"failedFiles":{"count":`, status.KeptFiles), `,"totalBytes":`, status.KeptBytes)
		dst = appendCount(appendCount(dst, `,"totalMB":`, status.KeptBytes>>20), `,"failoverCount":`, status.KeptFiles)
		return append(dst, `,"qos0Count":0}}}`...)
	})
}

// showPopMaintenance is GET /api/v1/system/maintenance/pop.
func (s *Server) showPopMaintenance(x *exchange) {
	on, err := s.parts.Maintenance.PopMaintenance(x.r.Context())
	if err != nil {
		x.failBroker("maintenance not read", err)
		return
	}
	x.answerPopMaintenance(on)
}

// setPopMaintenance is POST /api/v1/system/maintenance/pop.
func (s *Server) setPopMaintenance(x *exchange) {
	on, ok := x.readEnabled()
	if !ok {
		return
	}
	if err := s.parts.Maintenance.SetPopMaintenance(x.r.Context(), on); err != nil {
		x.failBroker("maintenance not switched", err)
		return
	}
	x.answerPopMaintenance(on)
}

func (x *exchange) answerPopMaintenance(on bool) {
	message := popMaintenanceOff
	if on {
		message = popMaintenanceOn
	}
	x.answer(http.StatusOK, func(dst []byte) []byte {
		dst = appendFlag(dst, `{"popMaintenanceMode":`, on)
		dst = append(dst, `,"message":`...)
		return append(jsonwire.AppendString(dst, message), '}')
	})
}

// readEnabled reads {"enabled":bool}, or answers 400.
func (x *exchange) readEnabled() (enabled, ok bool) {
	b := x.readBody()
	if b == nil {
		return false, false
	}
	defer b.release()
	fields, err := readObject(b.data)
	if err != nil {
		x.fail(http.StatusBadRequest, badBody(err).Error(), "")
		return false, false
	}
	if enabled, ok = fields["enabled"].(bool); !ok {
		x.fail(http.StatusBadRequest, "enabled (boolean) is required", "")
	}
	return enabled, ok
}

// showSharedState is GET /api/v1/system/shared-state: what the compatible broker's replicas share in memory lies in
// the database here.
func (s *Server) showSharedState(x *exchange) {
	x.answer(http.StatusOK, func(dst []byte) []byte {
		return s.appendSwitches(append(dst, `{"enabled":false,"reason":"single_node_segments_broker"`...))
	})
}

// notify is POST /internal/api/notify: a hint from outside that a queue has something.
func (s *Server) notify(x *exchange) {
	b := x.readBody()
	if b == nil {
		return
	}
	fields, err := readObject(b.data)
	b.release()
	if err != nil {
		x.fail(http.StatusBadRequest, badBody(err).Error(), "")
		return
	}
	queue, ok := fields["queue"].(string)
	if !ok {
		x.fail(http.StatusBadRequest, "queue is required and must be a string", "")
		return
	}
	if err := checkName("queue", queue); err != nil {
		x.fail(http.StatusBadRequest, err.Error(), "")
		return
	}
	partition, err := optionalText(fields, "partition")
	if err != nil {
		x.fail(http.StatusBadRequest, err.Error(), "")
		return
	}
	name := ""
	if partition != nil {
		name = *partition
	}
	s.parts.Broker.HandleWake(nil, queue, name)
	x.json(http.StatusOK, []byte(`{"status":"ok"}`))
}
