package host

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"waggle/broker"
	"waggle/feature/connector"
	"waggle/feature/connector/host/store"
)

// filterReadTimeout bounds the statement that the destinations share.
const filterReadTimeout = 10 * time.Second

// storedFilters is the latest read of the filters of all destinations. They check their filters at the same ticks, so
// that one statement serves them all.
type storedFilters struct {
	mu sync.Mutex // guards the rest, and is held during the read
	// tick is the one for which filters or err was read.
	tick    time.Time
	filters map[store.Group]store.Filter
	err     error
}

// filtersAt returns the filters of the destinations' groups. The first call for a tick reads them.
func (h *Host) filtersAt(ctx context.Context, tick time.Time) (map[store.Group]store.Filter, error) {
	s := &h.filters
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.tick.Equal(tick) {
		return s.filters, s.err
	}

	var groups []store.Group
	for name, config := range h.File().Destinations {
		groups = append(groups, groupOf(name, config))
	}

	limited, cancel := context.WithTimeout(ctx, filterReadTimeout)
	defer cancel()
	filters, err := store.ReadFilters(limited, h.env.DB, groups)
	if ctx.Err() == nil { // a destination that stops must not make the others miss the tick
		s.tick, s.filters, s.err = tick, filters, err
	}
	return filters, err
}

func groupOf(name string, config *connector.Destination) store.Group {
	tenant := cmp.Or(config.Tenant, broker.DefaultTenant)
	return store.Group{Tenant: tenant, Queue: config.Queue, Name: broker.DestinationGroup + name}
}

// checkFilter is alignFilter without a statement of its own while the group has the file's filter.
func (d *destination) checkFilter(ctx context.Context, tick time.Time) error {
	filters, err := d.host.filtersAt(ctx, tick)
	if err != nil {
		return err
	}

	stored, read := filters[groupOf(d.name, d.config)]
	if read && slices.Equal(stored.Topics, d.config.Topics) && stored.Expression == d.config.Filter {
		return nil
	}
	return d.alignFilter(ctx)
}
