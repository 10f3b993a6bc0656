package directwrite

import (
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/feature/connector"
	"waggle/feature/connector/s3"
	"waggle/internal/testkit/s3test"
)

// newS3Fixture uploads to a mock of S3, through the proxy.
func newS3Fixture(t *testing.T) (*fixture, *s3test.Proxy) {
	proxy := s3test.NewProxy(t, s3test.NewFake(t).URL)
	path := filepath.Join(t.TempDir(), "store.yaml")
	require.NoError(t, os.WriteFile(path, []byte("{"+s3test.Keys(proxy.URL)+"}"), 0o600))

	file, errs := connector.LoadObjectStore(path, os.Getenv)
	require.Empty(t, errs)
	bucket, err := s3.OpenStore(&file.Destination)
	require.NoError(t, err)
	return newFixtureOn(t, bucket), proxy
}

func TestOccasionalFailuresOfTheStoreCauseNoFallback(t *testing.T) {
	f, proxy := newS3Fixture(t)
	f.timing.confirm = 0 // each upload also checks the marker
	proxy.Inject(s3test.Every(5, s3test.Refusal(http.StatusInternalServerError, "InternalError")))
	for range 5 {
		require.Equal(t, 30, push(f.plane, items(30)))
	}
	require.NoError(t, f.Fallback())
	require.Zero(t, f.number(inline))

	proxy.Inject(s3test.Refusal(http.StatusServiceUnavailable, "SlowDown"))
	require.Equal(t, 30, push(f.plane, items(30)))
	require.ErrorContains(t, f.Fallback(), "SlowDown")
	require.Equal(t, 30, f.number(inline))
}
