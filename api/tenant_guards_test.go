package api

import (
	"context"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/feature/admin"
)

// tenantRecorder implements the optional readers and the purger. It records the tenant of each call.
type tenantRecorder struct{ tenants []uuid.UUID }

func (r *tenantRecorder) record(tenant uuid.UUID) error {
	r.tenants = append(r.tenants, tenant)
	return nil
}

func (r *tenantRecorder) PurgeQueue(_ context.Context, tenant uuid.UUID, _ string) (int64, error) {
	return 0, r.record(tenant)
}

func (r *tenantRecorder) Versions(_ context.Context, tenant uuid.UUID, _, _ string) (*admin.VersionPage, error) {
	return nil, r.record(tenant)
}

func (r *tenantRecorder) DeadLetter(_ context.Context, tenant uuid.UUID, _ int64) (*admin.DeadLetter, error) {
	return nil, r.record(tenant)
}

func (r *tenantRecorder) DeleteDeadLetter(_ context.Context, tenant uuid.UUID, _ int64) (*admin.DeadLetter, error) {
	return nil, r.record(tenant)
}

func (r *tenantRecorder) MessageByID(_ context.Context, tenant, _ uuid.UUID) (*admin.Message, error) {
	return nil, r.record(tenant)
}

func (r *tenantRecorder) Totals(_ context.Context, tenant uuid.UUID) (admin.Totals, error) {
	return admin.Totals{}, r.record(tenant)
}

func (r *tenantRecorder) Activity(
	_ context.Context, _ admin.Window, filter admin.SeriesFilter, _ []string,
) ([]admin.ActivityPoint, error) {
	if filter.Tenant == nil {
		return nil, nil
	}
	return nil, r.record(*filter.Tenant)
}

func (r *tenantRecorder) SearchMessages(
	_ context.Context, tenant uuid.UUID, _ admin.MessageSearch,
) (*admin.SearchResult, error) {
	return &admin.SearchResult{}, r.record(tenant)
}

func (r *tenantRecorder) MessageGroups(
	_ context.Context, tenant uuid.UUID, _ admin.MessageGroupsQuery,
) (*admin.MessageGroups, error) {
	return nil, r.record(tenant)
}

func TestOptionalRoutesUseTheTenantOfTheToken(t *testing.T) {
	t.Parallel()
	server := setup(t, withTenantClaim).server
	recorder := &tenantRecorder{}
	server.parts.Purger = recorder
	server.parts.Versions = recorder
	server.parts.DeadLetters = recorder
	server.parts.Messages = recorder
	server.parts.Activity = recorder
	server.router = newRouter(server.routes())

	// send returns the tenants that the request reached.
	send := func(role, method, path, body string) []uuid.UUID {
		recorder.tenants = nil
		r := httptest.NewRequest(method, "/api/v1/"+path, strings.NewReader(body))
		r.Header.Set(authorizationHeader, tenantToken(t, role, ownTenant))
		server.ServeHTTP(httptest.NewRecorder(), r)
		return recorder.tenants
	}

	for _, c := range []struct{ method, path, body, allowed, refused string }{
		{"POST", "purge", `{"queue":"q"}`, "admin", "read-write"},
		{"GET", "status/versions?queue=q", "", "read-only", "write-only"},
		{"GET", "dlq/1", "", "read-only", "write-only"},
		{"DELETE", "dlq/1", "", "read-write", "read-only"},
		{"GET", "resources/messages/" + uuid.NewString(), "", "read-only", "write-only"},
		{"GET", "resources/messages?key=k", "", "read-only", "write-only"},
		{"GET", "status/message?id=t&partitionId=" + uuid.NewString(), "", "read-only", "write-only"},
		{"GET", "resources/totals", "", "read-only", "write-only"},
		{"GET", "analytics/activity", "", "read-only", "write-only"},
	} {
		want := []uuid.UUID{uuid.MustParse(ownTenant)}
		require.Equal(t, want, send(c.allowed, c.method, c.path, c.body), "%s %s", c.method, c.path)
		require.Empty(t, send(c.refused, c.method, c.path, c.body), "%s %s", c.method, c.path)
	}

	require.Empty(t, send("read-write", "POST", "purge/", `{"queue":"q"}`), "a trailing slash needs the same role")
	require.Empty(t, send("admin", "POST", "purge", `{"queue":"q","partition":"p"}`), "a filter must not be ignored")
}
