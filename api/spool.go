package api

import (
	"context"
	"encoding/json"
	"net/http"

	"github.com/google/uuid"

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

func (s *Server) spoolStatus() spool.Status {
	if s.parts.Spool == nil {
		return spool.Status{Healthy: true}
	}
	return s.parts.Spool.Status()
}

// appendSpool adds the "spool" field to an open object, if there is a spool. File names and reasons are left to showSpool.
func (s *Server) appendSpool(dst []byte) []byte {
	if s.parts.Spool == nil {
		return dst
	}
	status := s.parts.Spool.Status()
	status.Kept = nil
	encoded, _ := json.Marshal(status) // only numbers and booleans
	return append(append(dst, `,"spool":`...), encoded...)
}

func (x *exchange) requireSpool() bool {
	if x.server.parts.Spool == nil {
		x.fail(http.StatusNotImplemented, noSpool, "not_implemented")
	}
	return x.server.parts.Spool != nil
}

// setMaintenance is POST /api/v1/system/maintenance.
func (s *Server) setMaintenance(x *exchange) {
	on, ok := x.readEnabled()
	if !ok || !x.requireSpool() {
		return
	}
	if err := s.parts.Spool.SetPushMaintenance(x.r.Context(), on); err != nil {
		x.failBroker("maintenance not switched", err)
		return
	}
	status, message := s.spoolStatus(), pushMaintenanceOff
	if on {
		message = pushMaintenanceOn
	}
	x.answer(http.StatusOK, func(dst []byte) []byte {
		dst = appendBuffered(appendFlag(dst, `{"maintenanceMode":`, on), status)
		return append(appendNonEmpty(dst, `,"message":`, message), '}')
	})
}

func appendBuffered(dst []byte, status spool.Status) []byte {
	return appendFlag(appendCount(dst, `,"bufferedMessages":`, status.PendingMessages), `,"bufferHealthy":`, status.Healthy)
}

// showSpool is GET /api/v1/system/spool.
func (s *Server) showSpool(x *exchange) {
	if x.requireSpool() {
		x.marshal(s.spoolStatus(), nil)
	}
}

// replaySpool is POST /api/v1/system/spool/replay. It does not wait for the replay.
func (s *Server) replaySpool(x *exchange) {
	var cluster uuid.UUID
	if text := parseQuery(x.r.URL.RawQuery).loose("clusterId"); text != "" && cluster.UnmarshalText([]byte(text)) != nil {
		x.fail(http.StatusBadRequest, "clusterId must be a UUID, as shown by `waggle spool status`", "")
		return
	}
	if !x.requireSpool() {
		return
	}

	kept := s.spoolStatus().KeptFiles
	err := s.parts.Spool.Retry(x.r.Context(), cluster)
	if kept > 0 || cluster != uuid.Nil { // both take effect even if the scan fails
		details := audit.Values{"files": kept, "clusterId": cluster}
		x.record(audit.Change{Cluster: true, Action: "spool.replay", Target: s.settings.ServerID, Details: details})
	}
	if err != nil {
		x.failBroker("spool directory scan failed", err)
		return
	}
	x.marshal(s.spoolStatus(), nil)
}
