package connector

import (
	"errors"
	"net"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestErrorsNameNoPartOfAnAmbiguousURL(t *testing.T) {
	t.Parallel()
	file, errs := parse([]byte(`
destinations:
  hook: {type: http, queue: q, baseUrl: "https://app:Toast@Marmalade/x@hook.test"}
  rabbit: {type: rabbitmq, queue: q, exchange: e, url: "amqp://app:Toast@Quince/x@rabbit.test"}
  nats: {type: nats, queue: q, subject: s, servers: "nats://app:Toast@Damson,x@nats.test"}
`), noVariables)
	require.Empty(t, errs)

	for _, host := range []string{"Marmalade", "Quince", "Damson"} {
		require.Equal(t, "lookup xxxxx: no such host", file.Mask(&net.DNSError{Name: host, Err: "no such host"}))
	}
}

type failingTransport struct{}

func (failingTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	return nil, errors.New("cannot reach " + r.URL.Host)
}

func TestTokenErrorsNameNoSecretOfTheURL(t *testing.T) {
	t.Parallel()
	for _, address := range []string{"https://Toast@idp.test/Toast?key=Toast", "https://app:x@Toast/y@idp.test"} {
		cache := (&OAuth{TokenURL: address}).NewCache(&http.Client{Transport: failingTransport{}})
		_, err := cache.Get(t.Context())

		require.ErrorContains(t, err, "cannot reach")
		require.NotContains(t, err.Error(), "Toast")
	}
}
