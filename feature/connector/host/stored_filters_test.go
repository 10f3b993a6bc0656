package host

import (
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/feature/connector"
	"waggle/internal/testkit/featuretest"
	"waggle/internal/testkit/wiretap"
	"waggle/pg/pgtest"
)

func TestDestinationsCheckTheirFiltersInOneStatement(t *testing.T) {
	t.Parallel()
	tap := wiretap.New(t, pgtest.New(t, pgtest.Finalized()).URL)
	h := &Host{env: featuretest.Open(t, tap.URL(), nil).Env}
	tenant := uuid.New()
	configs := map[string]*connector.Destination{
		"filtered": {Filter: "@.key"}, "routed": {Topics: []string{"a.*"}}, "plain": {}, "new": {},
	}
	connectors := h.newSet(&connector.File{Destinations: configs})
	h.current.Store(connectors)

	destinations := map[string]*destination{}
	for name, config := range configs {
		config.Tenant, config.Queue = tenant, "q"
		destinations[name] = &destination{entry: connectors.add(name, "destination", "nats", "q"), config: config}
	}
	store := func(tenant uuid.UUID, name, filter string, topics ...string) {
		_, err := h.env.Broker.ConfigureGroup(t.Context(), broker.ConfigureGroupRequest{
			Tenant: tenant, Queue: "q", Group: broker.DestinationGroup + name, Filter: &filter, Topics: &topics,
		})
		require.NoError(t, err)
	}
	store(uuid.New(), "new", "@.payload")
	store(tenant, "filtered", "@.key")
	store(tenant, "routed", "", "a.*")
	store(tenant, "plain", "")

	tick := time.Now()
	tap.Take()
	for _, d := range destinations {
		require.NoError(t, d.checkFilter(t.Context(), tick))
	}
	trips := tap.Take().With("read_filters", "find_queues", "find_group")
	require.Len(t, trips, 1, trips.Summary())

	store(tenant, "filtered", "")
	store(tenant, "routed", "", "b.*")
	store(tenant, "plain", "@.key")
	tick = tick.Add(filterWatchInterval)
	for _, name := range []string{"filtered", "routed", "plain"} {
		require.ErrorIs(t, destinations[name].checkFilter(t.Context(), tick), errFilterDiffers, name)
	}
}
