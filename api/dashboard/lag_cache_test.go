package dashboard

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
)

func TestSlowGroupListsAreCachedPerTokenAndStillAuthorized(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lists, status := 0, http.StatusOK
		handler := New(Config{Logger: zap.NewNop(), API: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if w.WriteHeader(status); r.URL.Path != "/api/v1/consumer-groups" {
				fmt.Fprint(w, "{}")
				return
			}
			time.Sleep(slowList)
			lists++
			fmt.Fprintf(w, `[{"name":"list-%d"}]`, lists)
		})})
		load := func(token string) string {
			w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/ui/groups", nil)
			r.AddCookie(&http.Cookie{Name: cookieName, Value: token})
			handler.ServeHTTP(w, r)
			return regexp.MustCompile(`list-\d`).FindString(w.Body.String())
		}
		require.Equal(t, []string{"list-1", "list-2", "list-1"}, []string{load("a"), load("b"), load("a")})
		time.Sleep(lagKept)
		require.Equal(t, "list-3", load("a"))
		status = http.StatusForbidden
		require.Empty(t, load("a"))
	})
}
