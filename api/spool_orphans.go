package api

import (
	"context"
	"net/http"
	"slices"

	"github.com/google/uuid"

	"waggle/api/internal/web"
	"waggle/feature/spool"
	"waggle/internal/domain/audit"
)

// SpoolRegistry tracks the spool directories of all brokers.
type SpoolRegistry interface {
	OrphanedSpools(ctx context.Context, alive []string) ([]spool.Registration, error)
	UnregisterSpool(ctx context.Context, id uuid.UUID) error
}

func (s *spoolHandlers) orphanedSpools(x *web.Exchange) (orphans []spool.Registration, ok bool) {
	var alive []string
	for _, m := range s.cluster.View().Members {
		if m.State == "alive" {
			alive = append(alive, m.StartID)
		}
	}
	orphans, err := s.spoolRegistry.OrphanedSpools(x.Context(), alive)
	if err != nil {
		x.FailBroker("cannot list orphaned spools", err)
	}
	return orphans, err == nil
}

// listOrphanedSpools is GET /api/v1/cluster/orphaned-spools.
func (s *spoolHandlers) listOrphanedSpools(x *web.Exchange) {
	if orphans, ok := s.orphanedSpools(x); ok {
		x.Marshal(orphans, nil)
	}
}

// forgetSpool is POST /api/v1/system/spool/forget.
func (s *spoolHandlers) forgetSpool(x *web.Exchange) {
	id, err := uuid.Parse(parseQuery(x.R.URL.RawQuery).loose("id"))
	if err != nil {
		x.Fail(http.StatusBadRequest, "id must be a UUID, as shown by `waggle spool status`", "")
		return
	}
	orphans, ok := s.orphanedSpools(x)
	if !ok {
		return
	}
	at := slices.IndexFunc(orphans, func(d spool.Registration) bool { return d.ID == id })
	if at < 0 {
		x.Fail(http.StatusNotFound, "no orphaned spool has this id: see `waggle spool status`", "")
	} else if err := s.spoolRegistry.UnregisterSpool(x.Context(), id); err != nil {
		x.FailBroker("cannot forget the spool", err)
	} else {
		recordChange(x, audit.Change{Cluster: true, Action: "spool.forget", Target: id.String(), Old: orphans[at]})
		x.Marshal(orphans[at], nil)
	}
}
