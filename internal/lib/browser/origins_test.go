package browser

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOnlyListedOriginsAreGranted(t *testing.T) {
	t.Parallel()
	origins, err := ParseOrigins([]string{"https://app.example"})
	require.NoError(t, err)

	for origin, want := range map[string]bool{
		"https://app.example": true, "http://app.example": false, "https://app.example.org": false, "null": false,
	} {
		w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/", nil)
		r.Header.Set("Origin", origin)
		require.False(t, Origins{}.Grant(w, r), origin)
		require.Equal(t, want, origins.Grant(w, r), origin)
		require.Equal(t, want, w.Header().Get("Access-Control-Allow-Origin") == origin, origin)
	}
}

func TestAGetCanBeCrossOrigin(t *testing.T) {
	t.Parallel()
	sites := map[string]bool{"same-origin": false, "none": false, "same-site": true, "cross-site": true}
	for site, want := range sites {
		r := httptest.NewRequest(http.MethodGet, "/", nil)
		r.Header.Set("Sec-Fetch-Site", site)
		require.Equal(t, want, IsCrossOrigin(r), site)
	}
}
