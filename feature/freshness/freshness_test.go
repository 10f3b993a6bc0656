package freshness

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/feature/peer"
	"waggle/pg/cluster"
)

var forwarded = http.Header{peer.ForwardedHeader: {"1"}}

func start(t *testing.T, config Config) *Service {
	s := New(config)
	var running sync.WaitGroup
	running.Go(func() { assert.NoError(t, s.Run(t.Context())) })
	t.Cleanup(running.Wait)
	return s
}

func TestReadersShareWritesAndCannotKeepABrokerWriting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const duration = 100 * time.Millisecond
		writes := 0
		s := start(t, Config{Store: func(context.Context) error {
			writes++
			time.Sleep(duration)
			return nil
		}})

		began := time.Now()
		require.True(t, s.Collect(t.Context(), forwarded))
		var readers sync.WaitGroup
		for range 50 {
			readers.Go(func() { assert.True(t, s.Collect(t.Context(), forwarded)) })
		}
		readers.Wait()

		require.Equal(t, 2, writes)
		require.Equal(t, 4*duration, time.Since(began))
	})
}

func TestASlowOrFailedWriteIsNoCollection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		failing := start(t, Config{Store: func(context.Context) error { return errors.New("down") }})
		require.False(t, failing.Collect(t.Context(), forwarded))

		slow := start(t, Config{Store: func(ctx context.Context) error {
			<-ctx.Done()
			return nil
		}})
		began := time.Now()
		require.False(t, slow.Collect(t.Context(), forwarded))
		require.False(t, slow.Collect(t.Context(), forwarded))
		require.Equal(t, 2*collectTimeout, time.Since(began))
	})
}

func TestEveryPeerMustConfirm(t *testing.T) {
	t.Parallel()
	reader := http.Header{"Authorization": {"Bearer token"}, "Cookie": {"private"}}
	reader.Set(client.TenantHeader, "tenant")
	want := http.Header{"Authorization": {"Bearer token"}, peer.ForwardedHeader: {"1"}}
	want.Set(client.TenantHeader, "tenant")

	self, left, other := cluster.ListedBroker{}, cluster.ListedBroker{Left: true}, cluster.ListedBroker{}
	self.StartID, left.StartID, other.StartID = uuid.New(), uuid.New(), uuid.New()
	other.HTTP = "http://other"

	for response, isCollected := range map[string]bool{
		`{"collected":true}`: true, `{"collected":false}`: false, `{"code":"no_such_route"}`: false, `<html>`: false,
	} {
		s := start(t, Config{
			Self:  self.StartID,
			Store: func(context.Context) error { return nil },
			Brokers: func(context.Context) ([]cluster.ListedBroker, error) {
				return []cluster.ListedBroker{self, left, other}, nil
			},
			Send: func(r *http.Request) (*http.Response, error) {
				assert.Equal(t, "other", r.URL.Host)
				assert.Equal(t, want, r.Header)
				return &http.Response{Body: io.NopCloser(strings.NewReader(response))}, nil
			},
		})
		require.Equal(t, isCollected, s.Collect(t.Context(), reader), response)
	}
}
