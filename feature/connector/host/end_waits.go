package host

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// endWaitsTimeout keeps an application's database from holding up the other repairs for long.
const endWaitsTimeout = 5 * time.Second

// EndWaits repairs the outboxes and inboxes of applications after the database's clock was set back at stepAt. It
// returns when to call it again, or nil if nothing is left.
func (h *Host) EndWaits(ctx context.Context, stepAt time.Time) (*time.Time, error) {
	var earliest *time.Time
	var errs []error
	for _, e := range h.current.Load().entries {
		if e.table == nil {
			continue
		}

		limited, cancel := context.WithTimeout(ctx, endWaitsTimeout)
		next, err := e.table.EndWaits(limited, stepAt, e.name)
		cancel()
		if err != nil {
			errs = append(errs, fmt.Errorf("%s %s: %w", e.kind, e.name, err))
		}
		if next != nil && (earliest == nil || next.Before(*earliest)) {
			earliest = next
		}
	}
	return earliest, errors.Join(errs...)
}
