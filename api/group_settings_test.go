package api

import (
	"context"
	"fmt"
	"net/http"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/broker"
)

func (d *double) ConfigureGroup(context.Context, broker.ConfigureGroupRequest) (broker.GroupSettings, error) {
	return broker.GroupSettings{Delivery: broker.PerKey, MaxInFlight: 5, RatePerSecond: 0.5}, d.err
}

func (d *double) GroupSettings(context.Context, uuid.UUID, string, string) (broker.GroupSettings, error) {
	return broker.GroupSettings{Delivery: broker.PerPartition, Paused: true}, d.err
}

// groupRecorder records what the routes of group settings ask of the broker.
type groupRecorder struct {
	*double
	requests []broker.ConfigureGroupRequest
}

func recordGroups(f *fixture) *groupRecorder {
	recorder := &groupRecorder{double: f.double}
	f.server.parts.Broker = recorder
	return recorder
}

func (r *groupRecorder) ConfigureGroup(
	ctx context.Context, request broker.ConfigureGroupRequest,
) (broker.GroupSettings, error) {
	r.requests = append(r.requests, request)
	return r.double.ConfigureGroup(ctx, request)
}

func (r *groupRecorder) GroupSettings(
	ctx context.Context, tenant uuid.UUID, queue, group string,
) (broker.GroupSettings, error) {
	r.requests = append(r.requests, broker.ConfigureGroupRequest{Tenant: tenant, Queue: queue, Group: group})
	return r.double.GroupSettings(ctx, tenant, queue, group)
}

const settingsPath = "/api/v1/consumer-groups/g/queues/q"

func TestGroupSettingsReachTheBroker(t *testing.T) {
	t.Parallel()
	for body, want := range map[string]broker.ConfigureGroupRequest{
		`{}`:                                  {},
		`{"topics":["a.*"],"filter":"@.key"}`: {Topics: &[]string{"a.*"}, Filter: new("@.key")},
		`{"topics":[],"filter":""}`:           {Topics: &[]string{}, Filter: new("")},
		`{"topics":null,"filter":null}`:       {Topics: new([]string), Filter: new("")},
		`{"delivery":"Key","maxInFlight":7,"ratePerSecond":2.5e-1,"paused":true}`: {
			Delivery: new(broker.PerKey), MaxInFlight: new(7), RatePerSecond: new(0.25), Paused: new(true),
		},
		`{"delivery":null,"maxInFlight":null,"ratePerSecond":null,"paused":null}`: {
			Delivery: new(broker.PerPartition), MaxInFlight: new(0), RatePerSecond: new(0.0), Paused: new(false),
		},
		`{"subscriptionMode":"all","subscriptionFrom":"now"}`: {SubscriptionMode: "all", SubscriptionFrom: "now"},
	} {
		f := setup(t)
		recorder := recordGroups(f)

		w := f.do("PUT", settingsPath, body)
		f.requireJSON(w, http.StatusOK,
			`{"delivery":"key","maxInFlight":5,"ratePerSecond":0.5,"paused":false,"topics":[],"filter":"",`+
				`"maxOpen":150000,"fair":false,"maxInFlightPerPartition":0,"historySeconds":0}`)
		require.Empty(t, w.Header().Values(warningHeader), body)

		want.Tenant, want.Group, want.Queue = broker.DefaultTenant, "g", "q"
		require.Equal(t, []broker.ConfigureGroupRequest{want}, recorder.requests, body)
	}
}

func TestGroupSettingsTakeQueueModeAndAStartInTheQuery(t *testing.T) {
	t.Parallel()
	f := setup(t)
	recorder := recordGroups(f)

	f.do("PUT", "/api/v1/consumer-groups/__QUEUE_MODE__/queues/a%2Fb?subscriptionMode=all", `{}`)
	want := broker.ConfigureGroupRequest{Tenant: broker.DefaultTenant, Queue: "a/b", SubscriptionMode: "all"}
	require.Equal(t, []broker.ConfigureGroupRequest{want}, recorder.requests)
}

func TestStrictQueenWarnsOfAnUnknownGroupSetting(t *testing.T) {
	t.Parallel()
	w := setup(t, likeQueen).do("PUT", settingsPath, `{"max_in_flight":1,"subscriptionMode":"latest"}`)

	require.Equal(t, http.StatusOK, w.Code)
	warnings := w.Header().Values(warningHeader)
	require.Len(t, warnings, 2)
	require.Contains(t, warnings[1], `"latest"`)
	require.Contains(t, warnings[0], `"max_in_flight" is not a field`)
}

func TestGroupSettingsFailures(t *testing.T) {
	t.Parallel()
	f := setup(t)
	for _, c := range []struct {
		method string
		err    error
		status int
		says   string
	}{
		{"GET", broker.ErrNotFound, 404, `"code":"group_not_found"`},
		{"PUT", &broker.InvalidOptionError{Invalid: []string{"maxInFlight"}}, 400, `"invalid":["maxInFlight"]`},
		{"PUT", &broker.InvalidFilterError{Setting: "filter", Position: 7}, 400, `"invalid":["filter"],"position":7`},
		{"PUT", fmt.Errorf("%w: open messages", broker.ErrDeliveryChange), 409, `"code":"delivery_change"`},
		{"PUT", broker.ErrLimit, 500, `"reason":"tenant_limit"`},
	} {
		f.err = c.err
		w := f.do(c.method, settingsPath, `{}`)
		require.Equal(t, c.status, w.Code, c.err)
		require.Contains(t, w.Body.String(), c.says)
	}
}

func TestGroupSettingsNeedARoleAndUseTheTenantOfTheToken(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ method, allowed, refused string }{
		{"PUT", "read-write", "read-only"},
		{"PUT", "read-write", "write-only"},
		{"GET", "read-only", "write-only"},
	} {
		f := setup(t, withTenantClaim)
		recorder := recordGroups(f)

		w := f.do(c.method, settingsPath, `{}`, authorizationHeader, tenantToken(t, c.refused, ownTenant))
		require.Equal(t, http.StatusForbidden, w.Code)
		require.Empty(t, recorder.requests)

		f.do(c.method, settingsPath, `{}`, authorizationHeader, tenantToken(t, c.allowed, ownTenant))
		want := broker.ConfigureGroupRequest{Tenant: uuid.MustParse(ownTenant), Group: "g", Queue: "q"}
		require.Equal(t, []broker.ConfigureGroupRequest{want}, recorder.requests)
	}
}

// FuzzGroupSettings sends any body. A refused one changes nothing, and an accepted one is within the limits.
func FuzzGroupSettings(f *testing.F) {
	f.Add([]byte(`{"delivery":"key","maxInFlight":7,"ratePerSecond":0.5,"paused":null,"subscriptionMode":"all"}`))
	for _, row := range badGroupSettings() {
		f.Add([]byte(row.Body))
	}

	server, d := fuzzed(f)
	recorder := &groupRecorder{double: d}
	server.parts.Broker = recorder
	f.Fuzz(func(t *testing.T, body []byte) {
		recorder.requests = nil
		w := ask(t, server, "PUT", settingsPath, body)
		require.Equal(t, w.Code == http.StatusOK, len(recorder.requests) == 1)

		for _, r := range recorder.requests {
			require.True(t, r.Delivery == nil || isDeliveryMode(*r.Delivery))
			require.True(t, r.MaxInFlight == nil || *r.MaxInFlight >= 0)
			require.True(t, r.RatePerSecond == nil || *r.RatePerSecond >= 0 && *r.RatePerSecond <= 1e9)
		}
	})
}
