package objecttest

import (
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/internal/testkit"
	"waggle/internal/testkit/s3test"
)

// requestDelay is added to each bucket request in the benchmarks of direct writes.
const requestDelay = 30 * time.Millisecond

// link is one direction of a network path. It carries writes whole, first in, first out, and discards them.
type link struct {
	// bytesPerSecond is zero for no limit.
	bytesPerSecond int

	mu     sync.Mutex // guards freeAt
	freeAt time.Time
}

// Write returns when the bytes would have arrived.
func (l *link) Write(p []byte) (int, error) {
	if l.bytesPerSecond == 0 {
		return len(p), nil
	}

	l.mu.Lock()
	earliest := time.Now().Add(-5 * time.Millisecond) // so that a late timer costs no bandwidth
	if l.freeAt.Before(earliest) {
		l.freeAt = earliest
	}
	l.freeAt = l.freeAt.Add(time.Duration(len(p)) * time.Second / time.Duration(l.bytesPerSecond))
	arrival := l.freeAt
	l.mu.Unlock()

	testkit.Pace(time.Until(arrival))
	return len(p), nil
}

// limitDatabase returns a URL of the database whose connections share one link in each direction.
func limitDatabase(t testing.TB, database string, bytesPerSecond int) string {
	address, err := url.Parse(database)
	require.NoError(t, err)
	listener, err := net.Listen("tcp", testkit.FreeAddress(t))
	require.NoError(t, err)
	t.Cleanup(func() { _ = listener.Close() })

	go relay(listener, address.Host, bytesPerSecond)
	address.Host = listener.Addr().String()
	return address.String()
}

func relay(listener net.Listener, target string, bytesPerSecond int) {
	up := &link{bytesPerSecond: bytesPerSecond}
	down := &link{bytesPerSecond: bytesPerSecond}
	pass := func(to, from net.Conn, through *link) {
		_, _ = io.Copy(to, io.TeeReader(from, through)) // it ends when either side closes
		_ = to.Close()
	}

	for {
		broker, err := listener.Accept()
		if err != nil {
			return
		}
		server, err := net.Dial("tcp", target)
		if err != nil {
			_ = broker.Close()
			continue
		}
		go pass(server, broker, up)
		go pass(broker, server, down)
	}
}

// remoteBucket is one broker's path to a mock bucket. It neither copies nor hashes uploads, to leave the CPU to
// the broker.
type remoteBucket struct {
	url    string
	fake   *s3test.Fake
	uplink link
	gets   atomic.Int64
}

func newRemoteBucket(t testing.TB, fake *s3test.Fake, bytesPerSecond int) *remoteBucket {
	bucket := &remoteBucket{fake: fake, uplink: link{bytesPerSecond: bytesPerSecond}}
	server := httptest.NewServer(bucket)
	t.Cleanup(server.Close)

	bucket.url = server.URL
	return bucket
}

func (b *remoteBucket) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body := make([]byte, r.ContentLength)
	if _, err := io.ReadFull(r.Body, body); err != nil {
		return
	}
	testkit.Pace(requestDelay)

	if r.Method == http.MethodPut {
		_, _ = b.uplink.Write(body) // it never fails
		b.fake.Store(strings.TrimPrefix(r.URL.Path, "/"+s3test.Bucket+"/"), body)
		w.Header().Set("ETag", `"unchecked"`)
		return
	}
	if r.Method == http.MethodGet {
		b.gets.Add(1)
	}
	b.fake.ServeHTTP(w, r)
}
