package api

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/api/internal/web"
	"waggle/broker"
)

const settingsPath = "/api/v1/consumer-groups/g/queues/q"

func TestGroupSettingsAreRead(t *testing.T) {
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
		x, w := setup(t).exchange("PUT", settingsPath, "g", "q")
		request, err := readGroupSettings(x, []byte(body))
		require.NoError(t, err, body)
		require.Empty(t, w.Header().Values(web.WarningHeader), body)

		want.Tenant, want.Group, want.Queue = broker.DefaultTenant, "g", "q"
		require.Equal(t, want, request, body)
	}
}

func TestGroupSettingsTakeQueueModeAndAStartInTheQuery(t *testing.T) {
	t.Parallel()
	x, _ := setup(t).exchange("PUT", settingsPath+"?subscriptionMode=all", broker.QueueMode, "a/b")
	request, err := readGroupSettings(x, []byte(`{}`))
	require.NoError(t, err)

	want := broker.ConfigureGroupRequest{Tenant: broker.DefaultTenant, Queue: "a/b", SubscriptionMode: "all"}
	require.Equal(t, want, request)
}

func TestStrictQueenWarnsOfAnUnknownGroupSetting(t *testing.T) {
	t.Parallel()
	w := setup(t, likeQueen, withDatabase).do("PUT", settingsPath, `{"max_in_flight":1,"subscriptionMode":"latest"}`)

	require.Equal(t, http.StatusOK, w.Code)
	warnings := w.Header().Values(web.WarningHeader)
	require.Len(t, warnings, 2)
	require.Contains(t, warnings[1], `"latest"`)
	require.Contains(t, warnings[0], `"max_in_flight" is not a field`)
}

func TestGroupSettingsFailures(t *testing.T) {
	t.Parallel()
	f := setup(t)
	for _, c := range []struct {
		err    error
		status int
		says   string
	}{
		{&broker.InvalidOptionError{Invalid: []string{"maxInFlight"}}, 400, `"invalid":["maxInFlight"]`},
		{&broker.InvalidFilterError{Setting: "filter", Position: 7}, 400, `"invalid":["filter"],"position":7`},
		{fmt.Errorf("%w: open messages", broker.ErrDeliveryChange), 409, `"code":"delivery_change"`},
		{broker.ErrLimit, 500, `"reason":"tenant_limit"`},
	} {
		w := f.respond("PUT", settingsPath, func(x *web.Exchange) { failConfigureGroup(x, c.err) })
		require.Equal(t, c.status, w.Code, c.err)
		require.Contains(t, w.Body.String(), c.says)
	}
}

func TestGroupSettingsNeedARoleAndUseTheTenantOfTheToken(t *testing.T) {
	t.Parallel()
	f := setup(t, withTenantClaim, withDatabase)
	send := func(method, body, role, tenant string) *httptest.ResponseRecorder {
		return f.do(method, settingsPath, body, authorizationHeader, tenantToken(t, role, tenant))
	}
	const change = `{"delivery":"key","maxInFlight":5,"ratePerSecond":0.5}`
	const stored = `{"delivery":"key","maxInFlight":5,"ratePerSecond":0.5,"paused":false,"topics":[],"filter":"",` +
		`"maxOpen":150000,"fair":false,"maxInFlightPerPartition":0,"historySeconds":0}`

	require.Equal(t, http.StatusForbidden, send("PUT", change, "read-only", ownTenant).Code)
	require.Equal(t, http.StatusForbidden, send("PUT", change, "write-only", ownTenant).Code)
	require.Equal(t, http.StatusNotFound, send("GET", "", "read-only", ownTenant).Code)

	f.requireJSON(send("PUT", change, "read-write", ownTenant), http.StatusOK, stored)
	f.requireJSON(send("GET", "", "read-only", ownTenant), http.StatusOK, stored)
	require.Equal(t, http.StatusForbidden, send("GET", "", "write-only", ownTenant).Code)
	require.Contains(t, send("GET", "", "read-only", foreignTenant).Body.String(), `"code":"group_not_found"`)
}

// FuzzGroupSettings reads any body. An accepted one is within the limits.
func FuzzGroupSettings(f *testing.F) {
	f.Add([]byte(`{"delivery":"key","maxInFlight":7,"ratePerSecond":0.5,"paused":null,"subscriptionMode":"all"}`))
	for _, row := range badGroupSettings() {
		f.Add([]byte(row.Body))
	}

	server, _ := fuzzed(f)
	f.Fuzz(func(t *testing.T, body []byte) {
		x := server.env.NewExchange(httptest.NewRecorder(), httptest.NewRequest("PUT", settingsPath, nil))
		x.Names = []string{"g", "q"}
		r, err := readGroupSettings(x, body)
		if err != nil {
			return
		}
		require.True(t, r.Delivery == nil || isDeliveryMode(*r.Delivery))
		require.True(t, r.MaxInFlight == nil || *r.MaxInFlight >= 0)
		require.True(t, r.RatePerSecond == nil || *r.RatePerSecond >= 0 && *r.RatePerSecond <= 1e9)
	})
}
