package auth

import (
	"encoding/json"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/require"
)

func identityOf(t *testing.T, content object, adjust func(*Settings)) *Identity {
	t.Helper()
	id, refusal := newVerifier(t, adjust).Authorize(t.Context(), Public, []string{sign(t, "HS256", []byte(secret), content)})
	require.Nil(t, refusal)
	return id
}

func TestProviderRoleClaims(t *testing.T) {
	t.Parallel()
	admins := []string{"offline_access", "admin"}
	for _, row := range []struct {
		single, array string
		content       object
		want          Roles
	}{
		{"role", "realm_access.roles", object{"realm_access": object{"roles": admins}}, RoleAdmin},
		{"role", "realm_access.roles", object{"realm_access": nil, "roles": admins}, 0},
		{"role", "resource_access.my.app.roles", object{"resource_access": object{"my.app": object{"roles": admins}}}, RoleAdmin},
		{"role", "https://example.com/roles", object{"https://example.com/roles": admins}, RoleAdmin},
		{"app.role", "roles", object{"app": object{"role": "admin"}}, RoleAdmin},
		{"app.role", "roles", object{"app.role": "read-only", "app": object{"role": "admin"}}, RoleReadOnly},
		{"scope", "roles", object{"scope": "openid read-only  write-only"}, RoleReadOnly | RoleWriteOnly},
		{"role", "scope", object{"scope": "openid read-only"}, RoleReadOnly},
		{"scp", "roles", object{"scp": admins}, RoleAdmin},
		{"role", "roles", object{"scope": "admin"}, 0},
		{"role", "roles", object{"role": "billing admin", "roles": []string{"billing admin"}}, 0},
	} {
		id := identityOf(t, row.content, func(s *Settings) { s.RolesClaim, s.RolesArrayClaim = row.single, row.array })
		require.Equal(t, row.want, id.Roles, row)
	}
}

func TestTenantClaim(t *testing.T) {
	t.Parallel()
	content := object{"": "*", "tenant": "a", "org": object{"id": "b", "number": 7, "list": []string{"c"}}}
	for path, want := range map[string]string{
		"tenant": "a", "org.id": "b", "": "", "missing": "", "org": "", "org.": "", "org.number": "", "org.list": "", "tenant.id": "",
	} {
		require.Equal(t, want, identityOf(t, content, func(s *Settings) { s.TenantClaim = path }).Tenant, path)
	}
}

func FuzzClaimPath(f *testing.F) {
	f.Add("realm_access", "roles")
	f.Add("https://example.com/claims", "tenant.id")
	f.Add("..", ".")
	f.Fuzz(func(t *testing.T, outer, inner string) {
		if outer == "" || !utf8.ValidString(inner) {
			t.Skip()
		}
		nested, err := json.Marshal(map[string]string{inner: "value"})
		require.NoError(t, err)
		parent, name := claims{outer: nested}.locate(outer + "." + inner)
		require.Equal(t, "value", parent.text(name))
	})
}
