package api

import (
	"strings"

	"github.com/google/uuid"

	"waggle/api/auth"
)

// operatorClaim is the tenant claim of a token that may use every tenant and the cluster-wide routes.
// It is explicit so that a token issued without the claim gains nothing.
const operatorClaim = "*"

// needsTenantClaim reports whether a route may expose tenant or cluster state. New routes do unless they opt out.
func (r *route) needsTenantClaim() bool { return r != unmatched && !r.stub && !r.probe && !r.neutral }

// authenticateTenant requires a token with a tenant claim and confines the request to that tenant. Public and skipped paths
// are not exempt: otherwise a tenant could read other tenants' names in the metrics by omitting its token.
func (x *exchange) authenticateTenant(found *route) bool {
	level := auth.LevelOf(x.r.Method, x.path)
	if level == auth.Public {
		level = auth.ReadOnly
	}
	if !x.admit(level) {
		return false
	}
	id := x.identity
	if id.Tenant == operatorClaim {
		return true
	}
	claim := x.server.settings.TenantClaim
	tenant, valid := parseTenant(id.Tenant)
	if !valid {
		return x.forbid(reasonTenantClaim, "the token's "+claim+" claim is missing or invalid; it must be a tenant UUID, or * for an operator")
	}
	if !found.scoped {
		return x.forbid(reasonOperator, "this route is cluster-wide; use an operator token, whose "+claim+" claim is *")
	}
	for _, value := range x.r.Header[tenantHeader] {
		if !blank(value) && !strings.EqualFold(value, id.Tenant) {
			return x.forbid(reasonTenantMismatch, "x-queen-tenant differs from the token's "+claim+" claim; omit the header or use that tenant's token")
		}
	}
	x.tenant, x.tenantFromToken = tenant, true
	return true
}

// parseTenant accepts only the hyphenated form of a UUID; uuid.Parse also takes forms of other lengths.
func parseTenant(text string) (uuid.UUID, bool) {
	tenant, err := uuid.Parse(text)
	return tenant, err == nil && len(text) == 36
}
