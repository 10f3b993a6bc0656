package inbound

import (
	"bytes"
	"compress/gzip"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// fill holds bodies for a source until it is refused, and returns their leases.
func fill(m *Memory, source string) (leases []*Lease) {
	for range 1000 {
		lease, err := m.Lease(source)
		if err != nil {
			break
		}
		leases = append(leases, lease)
		_, _ = lease.Read(bytes.NewReader(make([]byte, 100_000)), 100_000) // ErrBusy leaves less room too
	}
	return leases
}

func TestOneSourceCannotStarveAnother(t *testing.T) {
	const total = 8 << 20
	m := NewMemory(total)

	leases := fill(m, "flooded")
	require.InDelta(t, total/2, m.held["flooded"], 2*requestBytes)

	other, err := m.Lease("other")
	require.NoError(t, err)
	body, err := other.Read(bytes.NewReader(make([]byte, 1<<20)), 1<<20)
	require.NoError(t, err)
	require.Len(t, body, 1<<20)

	for _, lease := range append(leases, other) {
		lease.Release()
	}
	require.Zero(t, m.shared.Used())
	require.Empty(t, m.held)
}

func TestASourceHasOneTurnAtMost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := NewMemory(8 << 20)
		await := func(source string) (func(), error) {
			lease, err := m.Lease(source)
			require.NoError(t, err)
			return lease.AwaitDecoding(100_000)
		}

		done, err := await("flooded")
		require.NoError(t, err)
		_, err = await("flooded")
		require.ErrorIs(t, err, ErrBusy)

		_, err = await("second")
		require.NoError(t, err)
		_, err = await("third")
		require.ErrorIs(t, err, ErrBusy)

		done()
		_, err = await("third")
		require.NoError(t, err)
	})
}

func TestMemoryIsTakenAsBytesArrive(t *testing.T) {
	m := NewMemory(1 << 20)
	lease, err := m.Lease("s")
	require.NoError(t, err)

	_, err = lease.Read(strings.NewReader("short"), 25<<20)
	require.NoError(t, err)
	require.EqualValues(t, requestBytes+firstPiece, m.held["s"])
}

func TestDecompressedBytesAreBoundedAndCounted(t *testing.T) {
	var compressed bytes.Buffer
	writer := gzip.NewWriter(&compressed)
	_, err := writer.Write(make([]byte, 1<<20))
	require.NoError(t, err)
	require.NoError(t, writer.Close())
	request := Request{Body: compressed.Bytes()}

	_, err = request.Inflate(1<<20 - 1)
	require.ErrorIs(t, err, ErrTooLarge)

	request.Lease, err = NewMemory(1 << 20).Lease("s")
	require.NoError(t, err)
	_, err = request.Inflate(1 << 20)
	require.ErrorIs(t, err, ErrBusy)
}

func TestDeclaredEncodings(t *testing.T) {
	for value, want := range map[string]Encoding{
		"": Identity, "identity": Identity, "GZIP": Gzip, "x-gzip": Gzip, "identity, gzip": Gzip,
		"gzip, gzip": Unsupported, "br": Unsupported, "utf-8": Unsupported,
	} {
		require.Equal(t, want, EncodingOf(http.Header{"Content-Encoding": {value}}), value)
	}
}

func TestAFloodedSourceDoesNotEvictTheUploadsOfAnother(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := NewMemory(8 << 20)
		lease, err := m.Lease("quiet")
		require.NoError(t, err)
		body, sender := io.Pipe()
		result := make(chan error)
		go func() {
			_, err := lease.Read(lease.Upload(body, func() {}), 100)
			result <- err
		}()

		time.Sleep(time.Minute)
		fill(m, "flooded")
		require.NoError(t, sender.Close())
		require.NoError(t, <-result)
	})
}
