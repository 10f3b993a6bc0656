package pop

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"strings"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/contract"
	"waggle/broker/internal/dispatch"
	"waggle/broker/internal/filter"
	"waggle/pg"
)

// filterOf returns the compiled filter of the claim's group, or nil. It reads the database once for each version of the
// queue.
func (svc *Service) filterOf(ctx context.Context, claim *dispatch.Claim) (*filter.Filter, error) {
	set, q := claim.Set, claim.Queue
	if q.GroupLimit(set.GroupID()).Filter == "" {
		return nil, nil
	}
	if cached, found := set.CachedFilter(q.Version); found {
		return cached, nil
	}

	ctx, cancel := context.WithTimeout(ctx, svc.timing.Database)
	defer cancel()
	group, found, err := svc.db.FindGroup(ctx, q.ID, set.Name())
	if err != nil {
		return nil, contract.ReadFailure(err)
	}
	if !found || group.ID != set.GroupID() {
		return nil, contract.ErrRetry
	}

	compiled, err := filter.Compile(contract.DecodeTopics(group.Settings.Topics), group.Settings.Filter)
	if err != nil {
		return nil, fmt.Errorf("stored filter of group %q: %s", set.Name(), err.Error())
	}
	set.CacheFilter(compiled, q.Version)
	return compiled, nil
}

// FilterVersion returns a text that changes with the filter of a pop's group. It is a hint from the caches that the pop
// has used. It is empty without a filter, and for destinations, which check their filters themselves.
func (svc *Service) FilterVersion(req *contract.PopRequest) string {
	q := svc.catalog.Cached(catalog.QueueKey{Tenant: req.Tenant, Name: req.Queue})
	if q == nil || strings.HasPrefix(req.Group, contract.DestinationGroup) {
		return ""
	}
	set := svc.dispatcher.FindRegistered(q, cmp.Or(req.Group, contract.QueueMode))
	if set == nil {
		return ""
	}
	if !pg.TracksMessages(set.GroupID()) {
		return q.GroupLimit(set.GroupID()).Filter
	}

	version := svc.delivery.Group(set.GroupRef()).FilterVersion()
	if version == 0 {
		return ""
	}
	return strconv.FormatInt(version, 10)
}
