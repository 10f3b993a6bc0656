package dashboard

import (
	"cmp"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"waggle/client"
)

const purgePage = "/ui/do?action=purge&queue=q"

// stubAPI records requests and responds to each with body, or with an empty object.
type stubAPI struct {
	status   int
	body     string
	requests []*http.Request
}

func (a *stubAPI) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	a.requests = append(a.requests, r)
	w.WriteHeader(a.status)
	_, _ = fmt.Fprint(w, cmp.Or(a.body, "{}"))
}

// send makes one request to a dashboard. headers holds pairs of names and values.
func (a *stubAPI) send(method, target, form string, headers ...string) *httptest.ResponseRecorder {
	r := httptest.NewRequest(method, target, strings.NewReader(form))
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	for pair := range slices.Chunk(headers, 2) {
		r.Header.Add(pair[0], pair[1])
	}

	w := httptest.NewRecorder()
	New(Config{API: a, Logger: zap.NewNop()}).ServeHTTP(w, r)
	return w
}

// onStoppedClock keeps the dashboard's timeouts from expiring on a slow machine.
func onStoppedClock(t *testing.T, test func(*testing.T)) {
	t.Parallel()
	synctest.Test(t, test)
}

func TestTheAPISeesOnlyTheUsersTokenAndTenant(t *testing.T) {
	onStoppedClock(t, func(t *testing.T) {
		const cookie = cookieName + "=session"
		for name, row := range map[string]struct{ headers, token, tenants []string }{
			"anonymous": {},
			"cookie":    {headers: []string{"Cookie", cookie}, token: []string{"Bearer session"}},
			"a proxy's JWT": {
				headers: []string{"Cookie", cookie, "Authorization", "Bearer a.b.c"}, token: []string{"Bearer a.b.c"},
			},
			"a proxy's password": {
				headers: []string{"Cookie", cookie, "Authorization", "Basic abc"}, token: []string{"Bearer session"},
			},
			"all tenant headers": {
				headers: []string{client.TenantHeader, "a", client.TenantHeader, "b"}, tenants: []string{"a", "b"},
			},
		} {
			api := &stubAPI{status: http.StatusOK}
			api.send(http.MethodPost, purgePage, "", row.headers...)

			require.Len(t, api.requests, 1, name)
			got := api.requests[0]
			require.Equal(t, row.token, got.Header.Values("Authorization"), name)
			require.Equal(t, row.tenants, got.Header.Values(client.TenantHeader), name)
			require.Equal(t, "example.com", got.Host, "the API checks the browser's Host header")
		}
	})
}

func TestOnlyAPostFromTheDashboardRunsAnAction(t *testing.T) {
	onStoppedClock(t, func(t *testing.T) {
		api := &stubAPI{status: http.StatusOK}
		require.Equal(t, http.StatusOK, api.send(http.MethodGet, purgePage, "").Code)
		require.Len(t, api.requests, 1)
		require.Equal(t, http.MethodGet, api.requests[0].Method)

		api.requests = nil
		for _, header := range [][]string{{"Sec-Fetch-Site", "same-site"}, {"Origin", "http://other.example"}} {
			require.Equal(t, http.StatusForbidden, api.send(http.MethodPost, purgePage, "", header...).Code)
		}
		tooLarge := strings.Repeat("x", maxFormBytes+1)
		require.Equal(t, http.StatusBadRequest, api.send(http.MethodPost, purgePage, tooLarge).Code)
		require.Empty(t, api.requests)

		accepted := api.send(http.MethodPost, purgePage, tooLarge[1:], "Sec-Fetch-Site", "same-origin")
		require.Equal(t, http.StatusSeeOther, accepted.Code)
		require.Len(t, api.requests, 1)
	})
}

func TestARefusalByTheAPIIsNotReportedAsSuccess(t *testing.T) {
	onStoppedClock(t, func(t *testing.T) {
		forbidden := (&stubAPI{status: http.StatusForbidden}).send(http.MethodPost, purgePage, "")
		require.Equal(t, http.StatusForbidden, forbidden.Code)
		require.Contains(t, forbidden.Body.String(), "Not permitted")

		unauthorized := (&stubAPI{status: http.StatusUnauthorized}).send(http.MethodPost, purgePage, "")
		require.Contains(t, unauthorized.Header().Get("Location"), "./sign-in?")
	})
}

func TestOnlyAnAcceptedTokenStartsASession(t *testing.T) {
	onStoppedClock(t, func(t *testing.T) {
		signIn := func(status int, site, token string) string {
			api := &stubAPI{status: status}
			return api.send(http.MethodPost, site+"/ui/sign-in", "token="+token).Header().Get("Set-Cookie")
		}
		longest := strings.Repeat("t", maxTokenBytes)

		require.Empty(t, signIn(http.StatusUnauthorized, "", "t"))
		require.Empty(t, signIn(http.StatusOK, "", longest+"t"))
		require.Equal(t, cookieName+"="+longest+"; HttpOnly; SameSite=Lax", signIn(http.StatusOK, "", longest))
		require.Contains(t, signIn(http.StatusOK, "https://example.com", "t"), "; Secure")

		api := &stubAPI{}
		require.Empty(t, api.send(http.MethodGet, "/ui/sign-out", "").Header().Get("Set-Cookie"))
		require.Contains(t, api.send(http.MethodPost, "/ui/sign-out", "").Header().Get("Set-Cookie"), "Max-Age=0")
	})
}

func TestTheRedirectAfterSignInStaysInTheDashboard(t *testing.T) {
	onStoppedClock(t, func(t *testing.T) {
		for back, want := range map[string]string{
			"./queue?queue=q":        "./queue?queue=q",
			"https://other.example/": "./",
			"//other.example":        "./",
			"./../api/v1/pop":        "./",
		} {
			api := &stubAPI{status: http.StatusOK}
			got := api.send(http.MethodPost, "/ui/sign-in", "token=t&back="+url.QueryEscape(back))
			require.Equal(t, want, got.Header().Get("Location"), back)
		}
	})
}

func TestCachedGroupListsAreKeptPerTenant(t *testing.T) {
	onStoppedClock(t, func(t *testing.T) {
		api := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path != "/api/v1/consumer-groups" {
				_, _ = fmt.Fprint(w, "{}")
				return
			}
			time.Sleep(slowList)
			_, _ = fmt.Fprintf(w, `[{"name":"group-of-%s"}]`, r.Header.Get(client.TenantHeader))
		})
		d := New(Config{API: api, Logger: zap.NewNop()})

		for i := range maxCachedLists + 1 {
			w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/ui/groups", nil)
			r.Header.Set(client.TenantHeader, fmt.Sprint(i))
			d.ServeHTTP(w, r)
			require.Contains(t, w.Body.String(), fmt.Sprint("group-of-", i))
		}
		require.Len(t, d.(*dashboard).lag.lists, maxCachedLists)
	})
}
