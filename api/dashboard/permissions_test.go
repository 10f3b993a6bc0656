package dashboard_test

import (
	"net/http"
	"net/http/cookiejar"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/api/dashboard"
	"waggle/client"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

func TestAKeyIsOfferedTheActionsThatTheAPIAllowsIt(t *testing.T) {
	t.Parallel()
	database := pgtest.New(t, pgtest.Finalized()).URL
	root := testkit.APIKey(t, database, "create", "root", "--role=admin")
	m := testkit.StartCluster(t, database, 1, "--api-keys")[0]
	admin := testkit.NewClientOf(t, client.Config{URLs: []string{m.URL}, Token: root})
	operator{T: t, broker: m, client: admin, database: database}.equipTeam(ours)

	signIn := func(name, role string, grants ...string) member {
		key, err := admin.CreateAPIKey(t.Context(), client.CreateAPIKeyRequest{Name: name, Role: role, Grants: grants})
		require.NoError(t, err)
		jar, err := cookiejar.New(nil)
		require.NoError(t, err)
		user := member{t, m.URL + "/ui/", &http.Client{Jar: jar}}
		require.Contains(t, user.send(http.MethodPost, "sign-in", "token="+key.Secret).Body, "<h1>Overview</h1>")
		return user
	}
	found := signIn("manager", "", "manage:"+ours+"*", "kv:"+ours).walk()

	// The walk fails at a link to a form that is refused.
	elsewhere := signIn("elsewhere", "", "inspect:"+ours+"*", "manage:other")
	offered := elsewhere.walk()
	for _, name := range dashboard.FormNames() {
		if !slices.Contains([]string{"push", "create-queue", "create-schedule"}, name) {
			assert.NotContains(t, offered, name)
		}
	}
	assert.NotContains(t, elsewhere.send(http.MethodGet, "dead-letters", "").Body, `name="selected"`)

	const tenant = "6f1c2a9e-3b7d-4c55-9a10-2e8f4d6b7c01"
	tenantsKey := testkit.APIKey(t, database, "create", "boss", "--role=admin", "--tenant="+tenant)
	testkit.Eventually(t, "a tenant's admin is not offered what affects the cluster", func() bool {
		got := testkit.Call(t, http.MethodGet, m.URL+"/ui/do?action=pop-maintenance", "", "Authorization", tenantsKey)
		return got.Status == http.StatusForbidden
	})
	refused := elsewhere.send(http.MethodGet, "do?action=purge&queue="+ours, "")
	assert.Contains(t, refused.Body, "lacks the grant manage:"+ours)

	forms := dashboard.FormNames()
	slices.SortStableFunc(forms, func(a, b string) int {
		return slices.Index(lastForms, a) - slices.Index(lastForms, b)
	})
	for _, user := range []struct {
		name, role string
		grants     []string
	}{
		{name: "reader", role: "read-only"},
		{name: "sender", grants: []string{"inspect:" + ours + "*", "produce:" + ours + "*"}},
		{name: "writer", role: "read-write"},
	} {
		signedIn := signIn(user.name, user.role, user.grants...)
		for _, name := range forms {
			page, _ := formFor(name, found)
			form := signedIn.send(http.MethodGet, page, "")
			isOffered := strings.Contains(form.Body, `class="card edit"`)

			got := signedIn.submit(name, found)
			isAllowed := got.Status != http.StatusForbidden
			assert.Equal(t, isAllowed, isOffered, "%s %s: %s", user.name, name, pageError.FindString(got.Body))
		}
	}
}
