package api

import (
	"context"
	"net/http"
	"slices"

	"github.com/google/uuid"

	"waggle/feature/spool"
	"waggle/internal/domain/audit"
)

// SpoolRegistry tracks the spool directories of all brokers.
type SpoolRegistry interface {
	OrphanedSpools(ctx context.Context, alive []string) ([]spool.Registration, error)
	UnregisterSpool(ctx context.Context, id uuid.UUID) error
}

func (s *Server) orphanedSpools(x *exchange) (orphans []spool.Registration, ok bool) {
	if s.parts.SpoolRegistry == nil {
		return []spool.Registration{}, true
	}
	var alive []string
	for _, m := range s.parts.Cluster.View().Members {
		if m.State == "alive" {
			alive = append(alive, m.StartID)
		}
	}
	orphans, err := s.parts.SpoolRegistry.OrphanedSpools(x.r.Context(), alive)
	if err != nil {
		x.failBroker("cannot list orphaned spools", err)
	}
	return orphans, err == nil
}

// listOrphanedSpools is GET /api/v1/cluster/orphaned-spools.
func (s *Server) listOrphanedSpools(x *exchange) {
	if orphans, ok := s.orphanedSpools(x); ok {
		x.marshal(orphans, nil)
	}
}

// forgetSpool is POST /api/v1/system/spool/forget.
func (s *Server) forgetSpool(x *exchange) {
	id, err := uuid.Parse(parseQuery(x.r.URL.RawQuery).loose("id"))
	if err != nil {
		x.fail(http.StatusBadRequest, "id must be a UUID, as shown by `waggle spool status`", "")
		return
	}
	orphans, ok := s.orphanedSpools(x)
	if !ok {
		return
	}
	at := slices.IndexFunc(orphans, func(d spool.Registration) bool { return d.ID == id })
	if at < 0 {
		x.fail(http.StatusNotFound, "no orphaned spool has this id: see `waggle spool status`", "")
	} else if err := s.parts.SpoolRegistry.UnregisterSpool(x.r.Context(), id); err != nil {
		x.failBroker("cannot forget the spool", err)
	} else {
		x.record(audit.Change{Cluster: true, Action: "spool.forget", Target: id.String(), Old: orphans[at]})
		x.marshal(orphans[at], nil)
	}
}
