package api

import (
	"net/http"

	"waggle/api/auth"
	"waggle/internal/domain/grant"
)

const (
	authorizationHeader = "Authorization"
	challengeHeader     = "Www-Authenticate"
)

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

var bearerChallenge = []string{"Bearer"}

// authenticate lets the verifier decide, on the same text of the path that the route is found in, and notes whose
// request it is; or it answers the refusal.
func (x *exchange) authenticate(found *route) bool {
	if x.server.settings.TenantClaim != "" && found.needsTenantClaim() {
		return x.authenticateTenant(found)
	}
	if x.server.parts.Auth.Exempt(x.r.Method, x.path) {
		return true
	}
	if !x.admit(auth.LevelOf(x.r.Method, x.path)) {
		return false
	}
	return !found.needsTenantClaim() || x.confine(found)
}

// admit records the caller of a request of the level, or responds with the refusal and returns false.
func (x *exchange) admit(level auth.Level) bool {
	id, refusal := x.server.parts.Auth.Admit(x.r.Context(), level, x.r.Header[authorizationHeader])
	if refusal == nil {
		x.identity = id
		x.access = id.Access(level)
		x.producerSub = id.Subject
		x.writeOnly = id.Roles.May(auth.WriteOnly) && !id.Roles.May(auth.ReadWrite)
		return true
	}
	x.refuseCredential(refusal)
	return false
}

// refuseCredential counts the refusal and responds with it.
func (x *exchange) refuseCredential(refusal *auth.Refusal) {
	x.server.metrics.refused.WithLabelValues(refusal.Reason).Inc()
	x.suggestRetry(refusal.Status)
	if refusal.Status == http.StatusUnauthorized {
		x.w.Header()[challengeHeader] = bearerChallenge
	}

	if refusal.Reason == auth.ReasonAPIKey {
		body := map[string]string{"error": keyRefusalText, "code": refusal.Reason, "detail": refusal.Text}
		x.show(refusal.Status, body, nil)
		return
	}
	x.fail(refusal.Status, refusal.Text, "")
}

// forbid counts the rejection, responds with 403 and returns false.
func (x *exchange) forbid(reason, message string) bool {
	x.server.metrics.refused.WithLabelValues(reason).Inc()
	x.fail(http.StatusForbidden, message, reason)
	return false
}
