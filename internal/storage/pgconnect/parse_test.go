package pgconnect_test

import (
	"crypto/tls"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/internal/storage/pgconnect"
)

const base = "postgres://app:hunter2@db.invalid/waggle?"

var accepted = []string{
	"keepalives=0", "keepalives_idle=30", "keepalives_interval=5", "keepalives_count=3", "tcp_user_timeout=9000", "gssencmode=disable",
	"gssencmode=prefer", "gsslib=gssapi", "gssdelegation=0", "sslcompression=1", "sslkeylogfile=keys", "load_balance_hosts=random",
	"load_balance_hosts=disable", "hostaddr=127.0.0.1", "replication=false", "requiressl=0", "sslcrl=", "fallback_application_name=x",
	"ssl_min_protocol_version=TLSv1.3", "ssl_max_protocol_version=TLSv1.2", "pool_max_conns=3",
}

func FuzzClientOptionsAreNotSentToTheServer(f *testing.F) {
	for i, option := range accepted {
		_, value, _ := strings.Cut(option, "=")
		f.Add(uint(i), value)
	}
	f.Fuzz(func(t *testing.T, i uint, value string) {
		keyword, valid, _ := strings.Cut(accepted[i%uint(len(accepted))], "=")
		config, err := pgconnect.Parse(base + keyword + "=" + url.QueryEscape(value))
		if err != nil {
			require.NotEqual(t, valid, value, err)
			return
		}
		require.NotContains(t, config.RuntimeParams, keyword)
	})
}

func TestUnsupportedAndInvalidOptionsAreRefused(t *testing.T) {
	t.Parallel()
	for _, option := range []string{
		"gssencmode=require", "sslcrl=a", "sslcrldir=a", "requirepeer=postgres", "requiressl=1", "replication=database",
		"oauth_client_secret=hunter2", "scram_client_key=hunter2", "keepalives=yes", "keepalives_idle=-1", "tcp_user_timeout=99999999999",
		"load_balance_hosts=on", "hostaddr=name", "hostaddr=::1,::1", "hostaddr=::1&host=/run", "ssl_min_protocol_version=3",
		"ssl_max_protocol_version=TLSv1", "sslmode=yes",
	} {
		_, err := pgconnect.Parse(base + option)
		keyword, _, _ := strings.Cut(option, "=")
		require.ErrorContains(t, err, keyword)
		require.NotContains(t, err.Error(), "hunter2")
	}
}

func TestRandomHostOrderKeepsEachHostsTLSSettings(t *testing.T) {
	t.Parallel()
	first := map[string]string{}
	for range 64 {
		config, err := pgconnect.Parse("host=a,b hostaddr=127.0.0.1,::1 sslmode=prefer load_balance_hosts=random ssl_min_protocol_version=TLSv1.3")
		require.NoError(t, err)
		require.Len(t, config.Fallbacks, 3)
		require.Equal(t, config.Host, config.Fallbacks[0].Host)
		require.EqualValues(t, tls.VersionTLS13, config.TLSConfig.MinVersion)
		first[config.TLSConfig.ServerName] = config.Host
	}
	require.Equal(t, map[string]string{"a": "127.0.0.1", "b": "::1"}, first)
}
