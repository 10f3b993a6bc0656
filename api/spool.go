package api

import (
	"context"
	"net/http"

	"github.com/google/uuid"

	"waggle/api/internal/web"
	"waggle/feature/spool"
	"waggle/internal/domain/audit"
)

// Spool controls a broker's disk spool.
type Spool interface {
	Status() spool.Status
	// SetPushMaintenance switches push maintenance for the whole cluster.
	SetPushMaintenance(ctx context.Context, on bool) error
	// Retry replays kept files again, including those of the given installation unless it is zero.
	Retry(ctx context.Context, cluster uuid.UUID) error
}

const (
	pushMaintenanceOn  = "Maintenance mode ENABLED. All PUSHes routing to file buffer."
	pushMaintenanceOff = "Maintenance mode DISABLED. Background processor will drain buffer to DB."
	noSpool            = "this broker has no spool: start it with --spool-dir, or use /api/v1/system/maintenance/pop to pause consumers"
)

// spoolHandlers controls this broker's spool, which may be nil, and lists the orphaned ones.
type spoolHandlers struct {
	cluster       Cluster
	spool         Spool
	spoolRegistry SpoolRegistry
	serverID      string
}

// spoolStatus returns a healthy status for a broker without a spool.
func spoolStatus(disk Spool) spool.Status {
	if disk == nil {
		return spool.Status{Healthy: true}
	}
	return disk.Status()
}

func (s *spoolHandlers) requireSpool(x *web.Exchange) bool {
	if s.spool == nil {
		x.Fail(http.StatusNotImplemented, noSpool, "not_implemented")
	}
	return s.spool != nil
}

// setMaintenance is POST /api/v1/system/maintenance.
func (s *spoolHandlers) setMaintenance(x *web.Exchange) {
	on, ok := readEnabled(x)
	if !ok || !s.requireSpool(x) {
		return
	}
	if err := s.spool.SetPushMaintenance(x.Context(), on); err != nil {
		x.FailBroker("maintenance not switched", err)
		return
	}
	status, message := spoolStatus(s.spool), pushMaintenanceOff
	if on {
		message = pushMaintenanceOn
	}
	x.Answer(http.StatusOK, func(dst []byte) []byte {
		dst = appendBuffered(appendFlag(dst, `{"maintenanceMode":`, on), status)
		return append(appendNonEmpty(dst, `,"message":`, message), '}')
	})
}

func appendBuffered(dst []byte, status spool.Status) []byte {
	return appendFlag(appendCount(dst, `,"bufferedMessages":`, status.PendingMessages), `,"bufferHealthy":`, status.Healthy)
}

// showSpool is GET /api/v1/system/spool.
func (s *spoolHandlers) showSpool(x *web.Exchange) {
	if s.requireSpool(x) {
		x.Marshal(spoolStatus(s.spool), nil)
	}
}

// replaySpool is POST /api/v1/system/spool/replay. It does not wait for the replay.
func (s *spoolHandlers) replaySpool(x *web.Exchange) {
	var cluster uuid.UUID
	if text := parseQuery(x.R.URL.RawQuery).loose("clusterId"); text != "" &&
		cluster.UnmarshalText([]byte(text)) != nil {
		x.Fail(http.StatusBadRequest, "clusterId must be a UUID, as shown by `waggle spool status`", "")
		return
	}
	if !s.requireSpool(x) {
		return
	}

	kept := spoolStatus(s.spool).KeptFiles
	err := s.spool.Retry(x.Context(), cluster)
	if kept > 0 || cluster != uuid.Nil { // both take effect even if the scan fails
		details := audit.Values{"files": kept, "clusterId": cluster}
		recordChange(x, audit.Change{Cluster: true, Action: "spool.replay", Target: s.serverID, Details: details})
	}
	if err != nil {
		x.FailBroker("spool directory scan failed", err)
		return
	}
	x.Marshal(spoolStatus(s.spool), nil)
}
