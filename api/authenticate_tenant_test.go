package api

import (
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/golang-jwt/jwt/v5"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"waggle/api/auth"
	"waggle/api/internal/web"
	"waggle/broker"
)

const (
	ownTenant     = "0a7c4b1e-aaaa-4bbb-8ccc-0123456789ab"
	foreignTenant = "0b7c4b1e-aaaa-4bbb-8ccc-0123456789ab"
)

func withTenantClaim(f *fixture) {
	settings := auth.DefaultSettings()
	settings.Secret, settings.TenantClaim = tokenSecret, "org"
	settings.SkipPaths = append(settings.SkipPaths, "/api/")
	f.auth, f.settings.TenantClaim = auth.New(settings, zap.NewNop()), "org"
}

func tenantToken(t *testing.T, role, tenant string) string {
	t.Helper()
	text, err := jwt.NewWithClaims(jwt.SigningMethodHS256, jwt.MapClaims{"role": role, "org": tenant}).SignedString([]byte(tokenSecret))
	require.NoError(t, err)
	return text
}

// endpoint is one method and path of the route table. Its handler responds with the tenant of the request.
type endpoint struct {
	server       *Server
	route        *web.Route
	method, path string
}

// eachEndpoint runs a subtest for every endpoint, including former paths and a new route that declares no access rule.
func eachEndpoint(f *fixture, test func(*testing.T, endpoint)) {
	routes := append(f.handlers().routes(), &web.Route{
		Pattern: "/assets/new", Methods: map[string]web.Handler{http.MethodPost: nil},
	})
	f.server.router = web.NewRouter(routes)
	for _, r := range routes {
		for method := range r.Methods {
			r.Methods[method] = func(x *web.Exchange) { x.Text(http.StatusOK, x.Tenant.String()) }
			for _, path := range []string{r.Pattern, r.Formerly} {
				if path != "" && !r.Stub {
					f.Run(method+path, func(t *testing.T) { test(t, endpoint{f.server, r, method, path}) })
				}
			}
		}
	}
}

// expect sends a request with header name and value pairs, and checks the status and a part of the body.
func (e endpoint) expect(t *testing.T, status int, body string, headers ...string) http.Header {
	t.Helper()
	w, r := httptest.NewRecorder(), httptest.NewRequest(e.method, e.path, nil)
	for pair := range slices.Chunk(headers, 2) {
		r.Header.Add(pair[0], pair[1])
	}
	e.server.ServeHTTP(w, r)
	require.Equal(t, status, w.Code, "%v: %s", headers, w.Body)
	require.Contains(t, w.Body.String(), body)
	return w.Header()
}

func TestTenantClaimCoversEveryRoute(t *testing.T) {
	t.Parallel()
	exempt := []string{"/health", "/health/live", "/health/ready", "/status", "/auth/me", "/auth/login", "/auth/logout", "/api/v1/openapi.json"}
	tenant, operator := tenantToken(t, "admin", ownTenant), tenantToken(t, "admin", "*")
	eachEndpoint(setup(t, withTenantClaim), func(t *testing.T, e endpoint) {
		if slices.Contains(exempt, e.path) || e.path == "/inbox/:source" { // a source has credentials of its own
			e.expect(t, 200, "", authorizationHeader, tenant)
			return
		}
		e.expect(t, 401, "Authentication required")
		e.expect(t, 403, "Insufficient permissions", authorizationHeader, tenantToken(t, "", "*"))
		for _, token := range []string{tokenOf(t, "admin", "no claim"), tenantToken(t, "admin", ""), tenantToken(t, "admin", "acme")} {
			e.expect(t, 403, "invalid_tenant_claim", authorizationHeader, token, tenantHeader, ownTenant)
		}
		if !e.route.Scoped {
			e.expect(t, 403, "operator_required", authorizationHeader, tenant)
			e.expect(t, 403, "operator_required", authorizationHeader, tenant, ForwardedHeader, "1")
			e.expect(t, 200, "", authorizationHeader, operator)
			return
		}
		require.NotRegexp(t, `^/(metrics|internal|api/v1/(system|cluster))`, e.path)
		e.expect(t, 200, ownTenant, authorizationHeader, tenant)
		e.expect(t, 200, ownTenant, authorizationHeader, tenant, tenantHeader, "")
		e.expect(t, 200, ownTenant, authorizationHeader, tenant, tenantHeader, strings.ToUpper(ownTenant))
		e.expect(t, 403, "tenant_mismatch", authorizationHeader, tenant, tenantHeader, foreignTenant)
		e.expect(t, 403, "tenant_mismatch", authorizationHeader, tenant, tenantHeader, ownTenant, tenantHeader, foreignTenant)
		e.expect(t, 200, foreignTenant, authorizationHeader, operator, tenantHeader, foreignTenant)
		e.expect(t, 200, broker.DefaultTenant.String(), authorizationHeader, operator)
	})
}
