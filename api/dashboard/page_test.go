package dashboard

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func FuzzBackStaysInTheDashboard(f *testing.F) {
	for _, seed := range []string{"./queue?queue=a%2Fb", "//example.com", "./../api/v1/pop", "javascript:x", "./\\x", "./a\n"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, back string) {
		v := visit{r: &http.Request{Form: url.Values{"back": {back}}}}
		to, err := (&url.URL{Scheme: "http", Host: "h", Path: "/p/ui/do"}).Parse(v.back())
		require.NoError(t, err)
		require.Regexp(t, `^http://h/p/ui/[a-z-]*(\?|$)`, to.String())
	})
}

func TestSeriesFillsGapsAndOmitsTheIncompleteBucket(t *testing.T) {
	now := time.Unix(630, 0)
	points := []activity{{At: time.Unix(600, 0), Minutes: 1, Pushed: 1}, {At: time.Unix(480, 0), Minutes: 1, Pushed: 7}}
	require.Equal(t, []float64{0, 7, 0}, series(points, now, 3*time.Minute, pushed))
	require.Equal(t, []float64{0, 0, 0, 1}, series(points[:1], now, 3*time.Minute, pushed), "the first traffic shows at once")
}

func TestDeepJSONIsNotIndented(t *testing.T) {
	deep := strings.Repeat("[", 5000) + strings.Repeat("]", 5000)
	require.Equal(t, deep, indented([]byte(deep)))
	require.Equal(t, "[\n  1e400\n]", indented([]byte("[1e400]")))
}

func TestTheEntryRedirectKeepsTheQuery(t *testing.T) {
	for target, want := range map[string]string{"/": "ui/", "/ui": "ui/", "/ui?range=1h": "ui/?range=1h"} {
		response := httptest.NewRecorder()
		New(Config{}).ServeHTTP(response, httptest.NewRequest(http.MethodGet, target, nil))
		require.Equal(t, want, response.Header().Get("Location"))
	}
}

func TestSizesHaveThreeDigits(t *testing.T) {
	for bytes, want := range map[int64]string{0: "0 B", 999: "999 B", 1000: "1 kB", 46_041: "46 kB", 999_500: "1 MB", 1_234_567_890: "1.23 GB"} {
		require.Equal(t, want, size(bytes).Text)
	}
}

func TestChartPointsCoverTheWidthAndNameTheirValues(t *testing.T) {
	points := pointsOf([]line{{Label: "a"}, {Label: "b"}}, [][]float64{{1, 2, 3000}, {0, 0.6, 0}}, time.Date(2031, 4, 5, 23, 55, 0, 0, time.UTC), 5*time.Minute)
	require.Equal(t, []point{{0, 25, "23:55, a: 1, b: 0"}, {25, 50, "00:00, a: 2, b: 1"}, {75, 25, "00:05, a: 3,000, b: 0"}}, points)
}
