package webhook

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/feature/connector"
)

// network is a listener in memory, whose connections can die without a reset.
type network struct {
	accepted chan net.Conn
	closing  sync.Once
	// Only the connections of the current generation carry data.
	generation atomic.Int32
}

type link struct {
	net.Conn
	network    *network
	generation int32
}

func (l link) Write(data []byte) (int, error) {
	if l.generation != l.network.generation.Load() {
		return len(data), nil
	}
	return l.Conn.Write(data)
}

func (n *network) dial(context.Context, string, string) (net.Conn, error) {
	client, server := net.Pipe()
	n.accepted <- server
	return link{client, n, n.generation.Load()}, nil
}

func (n *network) Accept() (net.Conn, error) {
	conn, open := <-n.accepted
	if !open {
		return nil, net.ErrClosed
	}
	return conn, nil
}

func (n *network) Close() error {
	n.closing.Do(func() { close(n.accepted) })
	return nil
}

func (*network) Addr() net.Addr { return &net.TCPAddr{} }

// serveHTTP2 serves every host of a destination with the handler. Each call of send is an attempt of five seconds.
func serveHTTP2(t *testing.T, config *connector.Destination, handler http.HandlerFunc) (_ *network, send func() error) {
	n := &network{accepted: make(chan net.Conn, 16)}
	server := &httptest.Server{Listener: n, Config: &http.Server{Handler: handler}, EnableHTTP2: true}
	server.StartTLS()
	t.Cleanup(server.Close)

	opened, err := Open(config)
	require.NoError(t, err)
	t.Cleanup(opened.Close)
	transport := opened.(*sender).client.Transport.(*http.Transport)
	transport.Proxy, transport.DialContext = nil, n.dial
	transport.TLSClientConfig = server.Client().Transport.(*http.Transport).TLSClientConfig

	return n, func() error {
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		return opened.Send(ctx, connector.Message{Header: http.Header{}, Body: []byte("1")})
	}
}

func TestADeadHTTP2ConnectionIsReplaced(t *testing.T) {
	t.Parallel()
	oauth := &connector.DestinationAuth{Type: "oauth2", OAuth: connector.OAuth{TokenURL: "https://token.example.com"}}

	for _, auth := range []*connector.DestinationAuth{nil, oauth} {
		synctest.Test(t, func(t *testing.T) {
			config := &connector.Destination{BaseURL: "https://example.com", Auth: auth}
			network, send := serveHTTP2(t, config, func(w http.ResponseWriter, r *http.Request) {
				assert.Equal(t, 2, r.ProtoMajor)
				w.Header().Set("Content-Type", "application/json")
				_, _ = io.WriteString(w, `{"access_token": "t", "expires_in": 1}`) // expires during the first failure
			})
			require.NoError(t, send())

			network.generation.Add(1)
			died := time.Now()
			require.Error(t, send())
			for send() != nil {
				require.Less(t, time.Since(died), 30*time.Second)
				time.Sleep(250 * time.Millisecond) // a failed token request is not repeated at once
			}
		})
	}
}

func TestATokenIsSharedAndItsEndpointCannotProlongAnAttempt(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var hangs atomic.Bool
		var issued atomic.Int32
		auth := &connector.DestinationAuth{Type: "oauth2"}
		auth.TokenURL = "https://example.com/token"
		config := &connector.Destination{BaseURL: "https://example.com", Auth: auth}
		_, send := serveHTTP2(t, config, func(w http.ResponseWriter, r *http.Request) {
			switch {
			case r.URL.Path != "/token":
			case hangs.Load():
				<-r.Context().Done()
			default:
				issued.Add(1)
				w.Header().Set("Content-Type", "application/json")
				_, _ = io.WriteString(w, `{"access_token": "t", "expires_in": 60}`)
			}
		})
		var sending sync.WaitGroup

		for range 4 {
			sending.Go(func() { assert.NoError(t, send()) })
		}
		sending.Wait()
		require.EqualValues(t, 1, issued.Load())

		hangs.Store(true)
		time.Sleep(time.Minute)
		began := time.Now()
		for range 4 {
			sending.Go(func() { assert.ErrorContains(t, send(), "token endpoint") })
		}
		sending.Wait()
		require.Equal(t, 5*time.Second, time.Since(began))
	})
}
