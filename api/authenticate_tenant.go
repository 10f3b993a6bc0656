package api

import (
	"net/http"
	"strings"

	"github.com/google/uuid"

	"waggle/api/auth"
	"waggle/api/internal/web"
	"waggle/broker"
)

// authenticateTenant requires a token with a tenant claim and confines the request to that tenant. Public and skipped paths
// are not exempt: otherwise a tenant could read other tenants' names in the metrics by omitting its token.
func (s *accessChecks) authenticateTenant(x *web.Exchange, found *web.Route) bool {
	level := auth.LevelOf(x.R.Method, x.Path)
	if level == auth.Public {
		level = auth.ReadOnly
	}
	return s.admit(x, level) && s.confine(x, found)
}

// confine keeps an admitted request within its credential's tenant, or responds with 403 and returns false.
func (s *accessChecks) confine(x *web.Exchange, found *web.Route) bool {
	id := x.Identity
	tenant, reach := s.auth.TenantOf(id)
	if reach == auth.AnyTenant || reach == auth.Unbound {
		return true
	}

	claim := s.tenantClaim
	if reach == auth.NoTenant {
		return x.Forbid(reasonTenantClaim, "the token's "+claim+
			" claim is missing or invalid; it must be a tenant UUID, or * for an operator")
	}
	if !found.Scoped {
		return s.readsOwnCluster(x, tenant) || s.requireOperator(x)
	}
	for _, value := range x.R.Header[tenantHeader] {
		if !blank(value) && !strings.EqualFold(value, id.Tenant) {
			return s.refuseOtherTenant(x)
		}
	}
	x.Tenant, x.TenantFromToken = tenant, true
	return true
}

// readsOwnCluster reports whether a key of the default tenant only reads, in a cluster that has no other tenant
// by its settings or its keys. A JWT with the same role may do so there.
func (s *accessChecks) readsOwnCluster(x *web.Exchange, tenant uuid.UUID) bool {
	hasTenants := s.tenancy || s.tenantClaim != "" ||
		s.auth.HasTenantKeys()
	return !hasTenants && tenant == broker.DefaultTenant && auth.LevelOf(x.R.Method, x.Path) == auth.ReadOnly
}

func (s *accessChecks) requireOperator(x *web.Exchange) bool {
	credential := "token, whose " + s.tenantClaim + " claim is *"
	if x.HasKey() {
		credential = "key, which is created with --operator"
	}
	return x.Forbid(reasonOperator, "this route is cluster-wide; use an operator "+credential)
}

func (s *accessChecks) refuseOtherTenant(x *web.Exchange) bool {
	own := "the token's " + s.tenantClaim + " claim"
	if x.HasKey() {
		own = "the API key's tenant"
	}
	return x.Forbid(reasonTenantMismatch,
		"x-queen-tenant differs from "+own+"; omit the header or use that tenant's token")
}

// parseTenant accepts only the hyphenated form of a UUID; uuid.Parse also takes forms of other lengths.
func parseTenant(text string) (uuid.UUID, bool) {
	tenant, err := uuid.Parse(text)
	return tenant, err == nil && len(text) == 36
}

// resolveTenant sets the tenant of the request, or answers 400. Two different headers are as bad as a wrong one: a
// proxy that adds its header to the client's must not let the client choose.
func (s *accessChecks) resolveTenant(x *web.Exchange) bool {
	if x.TenantFromToken {
		return true
	}
	x.Tenant = broker.DefaultTenant
	if !s.tenancy && s.tenantClaim == "" && !x.HasKey() {
		return true
	}
	values := x.R.Header[tenantHeader]
	if len(values) == 0 || len(values) == 1 && blank(values[0]) {
		return true
	}
	if len(values) == 1 {
		if tenant, valid := parseTenant(values[0]); valid {
			x.Tenant = tenant
			return true
		}
	}
	x.Fail(http.StatusBadRequest, "invalid x-queen-tenant header (must be a UUID)", "")
	return false
}

func blank(text string) bool {
	return strings.Trim(text, " \t") == ""
}

const tenantHeader = "X-Queen-Tenant"
