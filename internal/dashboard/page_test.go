package dashboard

import (
	"net/http"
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
