package browser

import (
	"fmt"
	"math/rand"
	"testing"
	"testing/quick"

	"github.com/stretchr/testify/require"
)

func TestParseOrigins(t *testing.T) {
	origins, err := ParseOrigins([]string{" HTTPS://App.Example:443/ ", "", "http://localhost:8080", "http://[::1]:80", "tauri://localhost"})
	require.NoError(t, err)
	require.Equal(t, []string{"https://app.example", "http://localhost:8080", "http://[::1]", "tauri://localhost"}, origins.allowed)
	for _, entry := range []string{"null", "app.example", "localhost:3000", "https://", "https://a/b", "https://u@a", "https://*.a", "https://a?b", "http://a:"} {
		_, err := ParseOrigins([]string{entry})
		require.ErrorContains(t, err, "is not an origin", entry)
	}
}

func TestHosts(t *testing.T) {
	hosts, err := ParseHosts([]string{" Localhost:6632", "*.svc.example", "", "::1"})
	require.NoError(t, err)
	for header, want := range map[string]bool{
		"localhost": true, "LOCALHOST.:80": true, "a.b.svc.example:1": true, "192.0.2.1:6632": true, "[2001:db8::1]:6632": true, "": true,
		"other.example": false, "localhost.example": false, "notlocalhost": false, "svc.example": false, "notsvc.example": false,
		"127.0.0.1.example": false, "0.0.0.0:6632": false, "[::]:6632": false, "[::ffff:7f00:1]:6632": false,
	} {
		require.Equal(t, want, hosts.Allows(header), header)
		require.True(t, Hosts{}.Allows(header), header)
	}
	for _, entry := range []string{"https://a.example", "a.example/", "a b", "*a.example", "a.*", ":80"} {
		_, err := ParseHosts([]string{entry})
		require.ErrorContains(t, err, "is not a host name", entry)
	}
}

func TestHostMatchesWholeNameOnAnyPort(t *testing.T) {
	require.NoError(t, quick.Check(func(label uint64, port uint16) bool {
		name := fmt.Sprintf("%X.example", label)
		hosts, err := ParseHosts([]string{name})
		return err == nil && hosts.Allows(fmt.Sprintf("%s:%d", name, port)) && !hosts.Allows("x"+name) && !hosts.Allows(name+".x")
	}, &quick.Config{Rand: rand.New(rand.NewSource(1))}))
}

func FuzzParseOrigins(f *testing.F) {
	f.Add("HTTPS://App.Example:443/")
	f.Add("http://[::1]:3000")
	f.Fuzz(func(t *testing.T, entry string) {
		if origins, err := ParseOrigins([]string{entry}); err == nil {
			again, err := ParseOrigins(origins.allowed)
			require.NoError(t, err)
			require.Equal(t, origins, again)
		}
	})
}
