package web

import (
	"errors"
	"net/http"

	"waggle/api/auth"
	"waggle/api/jsonwire"
	"waggle/internal/domain/grant"
)

// RefuseCredential counts the refusal and responds with it.
func (x *Exchange) RefuseCredential(refusal *auth.Refusal) {
	x.env.Refused.WithLabelValues(refusal.Reason).Inc()
	x.SuggestRetry(refusal.Status)
	if refusal.Status == http.StatusUnauthorized {
		x.Challenge()
	}

	if refusal.Reason == auth.ReasonAPIKey {
		body := map[string]string{"error": KeyRefusalText, "code": refusal.Reason, "detail": refusal.Text}
		x.Show(refusal.Status, body, nil)
		return
	}
	x.Fail(refusal.Status, refusal.Text, "")
}

// Forbid counts the rejection, responds with 403 and returns false.
func (x *Exchange) Forbid(reason, message string) bool {
	x.env.Refused.WithLabelValues(reason).Inc()
	x.Fail(http.StatusForbidden, message, reason)
	return false
}

// Deny responds with 403. Released clients need this error text: they take any other for a proxy's, and retry.
func (x *Exchange) Deny(code, detail string) {
	x.env.Refused.WithLabelValues(code).Inc()
	x.Answer(http.StatusForbidden, func(dst []byte) []byte {
		dst = jsonwire.AppendString(append(dst, `{"error":"Insufficient permissions","code":`...), code)
		dst = jsonwire.AppendString(append(dst, `,"detail":`...), detail)
		return append(dst, '}')
	})
}

// LacksGrant responds with 403 and returns true if the error is a missing grant.
func (x *Exchange) LacksGrant(err error) bool {
	missing, refused := errors.AsType[*grant.MissingError](err)
	if refused {
		x.Deny(grant.Reason, missing.Error())
	}
	return refused
}

// May responds with 403 and returns false unless the caller meets the need.
func (x *Exchange) May(need grant.Need) bool { return !x.LacksGrant(x.Access.Check(need)) }

// Challenge sets the header with which a 401 asks for a token.
func (x *Exchange) Challenge() { x.W.Header().Set("Www-Authenticate", "Bearer") }
