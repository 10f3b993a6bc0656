package directwrite

import (
	"bytes"
	"crypto/rand"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/internal/testkit/featuretest"
	"waggle/internal/testkit/tiered"
)

// secrets returns a large batch, and bytes of it that compression leaves as they are.
func secrets() (batch []broker.PushItem, sample []byte) {
	batch = items(30)
	for i := range batch {
		_, _ = rand.Read(batch[i].Payload)
	}
	return batch, batch[0].Payload[1000:1032]
}

func (f *fixture) storeShows(sample []byte) bool {
	return slices.ContainsFunc(f.store.Names(), func(name string) bool {
		return bytes.Contains(f.store.Bytes(name), sample)
	})
}

func TestNothingIsUploadedOnOutdatedOptions(t *testing.T) {
	t.Parallel()
	encrypted := map[string]any{"storage": "direct", "encryptionEnabled": true}
	for name, change := range map[string]func(*testing.T, *featuretest.Plane){
		"encrypted": func(t *testing.T, peer *featuretest.Plane) { peer.Configure(t, "q", encrypted) },
		"database": func(t *testing.T, peer *featuretest.Plane) {
			peer.Configure(t, "q", map[string]any{"storage": "database"})
		},
		"created again": func(t *testing.T, peer *featuretest.Plane) {
			_, err := peer.Env.Broker.DeleteQueue(t.Context(), broker.DefaultTenant, "q")
			require.NoError(t, err)
			peer.Configure(t, "q", encrypted)
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			public, sample := secrets()
			require.Equal(t, 30, push(f.plane, public))
			require.True(t, f.storeShows(sample))

			change(t, f.peer())
			for range 2 {
				batch, sample := secrets()
				require.Equal(t, 30, push(f.plane, batch))
				require.False(t, f.storeShows(sample))
			}
			require.Equal(t, 0, f.pauses, "a change of the options is no failure")
			require.NoError(t, f.Fallback())
			if name != "database" {
				require.Equal(t, 30, f.number(inline), "the second push is uploaded again")
			}
		})
	}
}

func TestABrokerWithoutAKeyUploadsNothingOfANewlyEncryptedQueue(t *testing.T) {
	f := newFixture(t)
	keyless := featuretest.Open(t, f.plane.URL, nil, func(c *broker.Config) {
		c.Objects = tiered.NewReader(t, f.store)
		c.Uploads = f.Uploader
	})
	public, sample := secrets()
	require.Equal(t, 30, push(keyless, public))
	require.True(t, f.storeShows(sample))

	f.plane.Configure(t, "q", map[string]any{"encryptionEnabled": true})
	batch, sample := secrets()
	require.Equal(t, -1, push(keyless, batch))
	require.False(t, f.storeShows(sample))
}
