package api

import (
	"errors"

	"waggle/api/auth"
	"waggle/api/internal/web"
	"waggle/internal/domain/grant"
	"waggle/internal/lib/browser"
)

const authorizationHeader = "Authorization"

// Reasons for a 403 besides those of package auth. Each is an error code and a label of waggle_http_refused_total.
const (
	reasonHost           = "host_not_allowed"
	reasonOrigin         = "origin_not_allowed"
	reasonTenantClaim    = "invalid_tenant_claim"
	reasonTenantMismatch = "tenant_mismatch"
	reasonOperator       = "operator_required"
	reasonRole           = "role_required"
)

var forbiddenReasons = []string{
	reasonHost, reasonOrigin, reasonTenantClaim, reasonTenantMismatch, reasonOperator, reasonRole, grant.Reason,
}

// accessChecks decides who sends a request, and for which tenant.
type accessChecks struct {
	auth        *auth.Verifier
	origins     browser.Origins
	hosts       browser.Hosts
	tenancy     bool
	tenantClaim string
}

func newAccessChecks(settings *Settings, parts *Parts) (accessChecks, error) {
	if settings.TenantClaim != "" && parts.Auth == nil {
		return accessChecks{}, errors.New("api: Settings.TenantClaim requires Parts.Auth")
	}
	origins, err := browser.ParseOrigins(parts.AllowedOrigins)
	if err != nil {
		return accessChecks{}, err
	}
	hosts, err := browser.ParseHosts(parts.AllowedHosts)
	if err != nil {
		return accessChecks{}, err
	}
	return accessChecks{
		auth: parts.Auth, origins: origins, hosts: hosts, tenancy: settings.Tenancy, tenantClaim: settings.TenantClaim,
	}, nil
}

// authenticate lets the verifier decide, on the same text of the path that the route is found in, and notes whose
// request it is; or it answers the refusal.
func (s *accessChecks) authenticate(x *web.Exchange, found *web.Route) bool {
	if s.tenantClaim != "" && found.NeedsTenantClaim() {
		return s.authenticateTenant(x, found)
	}
	if s.auth.Exempt(x.R.Method, x.Path) {
		return true
	}
	if !s.admit(x, auth.LevelOf(x.R.Method, x.Path)) {
		return false
	}
	return !found.NeedsTenantClaim() || s.confine(x, found)
}

// admit records the caller of a request of the level, or responds with the refusal and returns false.
func (s *accessChecks) admit(x *web.Exchange, level auth.Level) bool {
	id, refusal := s.auth.Admit(x.Context(), level, x.R.Header[authorizationHeader])
	if refusal == nil {
		x.Identity = id
		x.Access = id.Access(level)
		x.ProducerSub = id.Subject
		x.WriteOnly = id.Roles.May(auth.WriteOnly) && !id.Roles.May(auth.ReadWrite)
		return true
	}
	x.RefuseCredential(refusal)
	return false
}
