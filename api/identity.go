package api

import (
	"net/http"

	"waggle/api/auth"
	"waggle/api/internal/web"
	"waggle/api/jsonwire"
	"waggle/broker"
)

// identityHandlers tells callers who they are.
type identityHandlers struct {
	auth      *auth.Verifier
	clusterID string
	serverID  string
}

// showIdentity is GET /auth/me: who a dashboard's user is. Without tokens everybody is the operator of the one cluster there is;
// with them this broker keeps no sessions, and a dashboard has to bring its own.
func (s *identityHandlers) showIdentity(x *web.Exchange) {
	if s.auth != nil {
		s.showKeyIdentity(x)
		return
	}
	x.Answer(http.StatusOK, func(dst []byte) []byte {
		dst = append(dst, `{"user_id":"standalone","email":null,"tenant_slug":"local","is_operator":true,"operator_enabled":true,`+
			`"operator_live":true,"acting_cluster":{"id":`...)
		dst = jsonwire.AppendString(dst, s.clusterID)
		dst = appendField(dst, `,"slug":"local"},"clusters":[{"id":`, s.clusterID)
		dst = appendID(dst, `,"slug":"local","role":"admin","tenant_slug":"local","tenant_id":`, broker.DefaultTenant)
		dst = appendField(dst, `,"status":"active","cell_slug":`, s.serverID)
		return append(dst, `}],"act_cluster_header":"x-queen-act-cluster","role":"admin","cluster":null,"standalone":true}`...)
	})
}

// keyIdentity is the response of /auth/me for an API key.
type keyIdentity struct {
	Name     string   `json:"user_id"`
	Tenant   string   `json:"tenant_id"`
	Operator bool     `json:"is_operator"`
	Role     string   `json:"role"`
	Grants   []string `json:"grants"`
}

// showKeyIdentity describes the caller's API key, which unlike a JWT cannot be decoded. Other callers get 401.
func (s *identityHandlers) showKeyIdentity(x *web.Exchange) {
	var id *auth.Identity
	if s.auth.AcceptsKeys() {
		id, _ = s.auth.Authorize(x.Context(), auth.Public, x.R.Header[authorizationHeader])
	}
	if id == nil || !id.IsKey() {
		x.Challenge()
		x.Fail(http.StatusUnauthorized, "auth_required", "auth_required")
		return
	}

	tenant, reach := s.auth.TenantOf(id)
	x.Show(http.StatusOK, keyIdentity{
		Name: id.Subject, Tenant: tenant.String(), Operator: reach == auth.AnyTenant, Role: id.KeyRole(),
		Grants: id.Grants.Strings(),
	}, nil)
}

const loginPage = `<!doctype html>
<html lang="en"><head><meta charset="utf-8"><title>waggle</title></head>
<body><p>This broker has no login page. If authentication is enabled, send a token in the <code>Authorization</code> header.</p></body></html>
`

var contentHTML = []string{"text/html; charset=utf-8"}

// showLogin is GET /auth/login. There is nothing at / that it could lead to.
func (s *identityHandlers) showLogin(x *web.Exchange) {
	x.Begin(http.StatusOK, contentHTML, len(loginPage))
	_ = x.Write([]byte(loginPage))
}

// logout is POST /auth/logout: there is no session to end. Its body means nothing.
func (s *identityHandlers) logout(x *web.Exchange) { x.JSON(http.StatusOK, []byte(`{"ok":true}`)) }
