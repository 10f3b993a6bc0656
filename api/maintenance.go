package api

import (
	"context"
	"net/http"

	"go.uber.org/zap"

	"waggle/api/internal/web"
	"waggle/api/jsonwire"
	"waggle/broker"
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

// maintenanceHandlers serves the maintenance switches.
type maintenanceHandlers struct {
	broker      *broker.Broker
	maintenance Maintenance
	spool       Spool
}

// showMaintenance is GET /api/v1/system/maintenance. It never fails: a database that does not answer leaves what this
// broker last heard.
func (s *maintenanceHandlers) showMaintenance(x *web.Exchange) {
	on, err := s.maintenance.PopMaintenance(x.Context())
	if err != nil {
		x.Logger().Warn("could not read the pop maintenance setting", zap.String("code", "WG0505"), zap.Error(err))
		on = s.broker.PopsPaused()
	}
	x.Answer(http.StatusOK, func(dst []byte) []byte {
		status := spoolStatus(s.spool)
		dst = appendFlag(appendFlag(dst, `{"maintenanceMode":`, status.Maintenance), `,"popMaintenanceMode":`, on)
		dst = appendCount(appendBuffered(dst, status), `,"bufferStats":{"pendingCount":`, status.PendingMessages)
		dst = appendFlag(appendCount(dst, `,"failedCount":`, status.FailedMessages), `,"dbHealthy":`, err == nil)
		dst = appendCount(appendCount(dst, `,"failedFiles":{"count":`, status.KeptFiles), `,"totalBytes":`, status.KeptBytes)
		dst = appendCount(appendCount(dst, `,"totalMB":`, status.KeptBytes>>20), `,"failoverCount":`, status.KeptFiles)
		return append(dst, `,"qos0Count":0}}}`...)
	})
}

// showPopMaintenance is GET /api/v1/system/maintenance/pop.
func (s *maintenanceHandlers) showPopMaintenance(x *web.Exchange) {
	on, err := s.maintenance.PopMaintenance(x.Context())
	if err != nil {
		x.FailBroker("maintenance not read", err)
		return
	}
	answerPopMaintenance(x, on)
}

// setPopMaintenance is POST /api/v1/system/maintenance/pop.
func (s *maintenanceHandlers) setPopMaintenance(x *web.Exchange) {
	on, ok := readEnabled(x)
	if !ok {
		return
	}
	if err := s.maintenance.SetPopMaintenance(x.Context(), on); err != nil {
		x.FailBroker("maintenance not switched", err)
		return
	}
	answerPopMaintenance(x, on)
}

func answerPopMaintenance(x *web.Exchange, on bool) {
	message := popMaintenanceOff
	if on {
		message = popMaintenanceOn
	}
	x.Answer(http.StatusOK, func(dst []byte) []byte {
		dst = appendFlag(dst, `{"popMaintenanceMode":`, on)
		dst = append(dst, `,"message":`...)
		return append(jsonwire.AppendString(dst, message), '}')
	})
}

// readEnabled reads {"enabled":bool}, or answers 400.
func readEnabled(x *web.Exchange) (enabled, ok bool) {
	b := x.ReadBody()
	if b == nil {
		return false, false
	}
	defer b.Release()
	fields, err := readObject(b.Data)
	if err != nil {
		x.Fail(http.StatusBadRequest, badBody(err).Error(), "")
		return false, false
	}
	if enabled, ok = fields["enabled"].(bool); !ok {
		x.Fail(http.StatusBadRequest, "enabled (boolean) is required", "")
	}
	return enabled, ok
}
