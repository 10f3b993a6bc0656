package api

import (
	"bytes"
	"compress/gzip"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/api/internal/web"
)

const plainPush = `{"items":[{"queue":"q","payload":1}]}`

func gzipped(t *testing.T, text string) string {
	var compressed bytes.Buffer
	writer := gzip.NewWriter(&compressed)
	_, err := io.WriteString(writer, text)
	require.NoError(t, err)
	require.NoError(t, writer.Close())
	return compressed.String()
}

// pushEncoded sends a body without announcing its length.
func pushEncoded(f *fixture, encoding, body string) *httptest.ResponseRecorder {
	request := httptest.NewRequest(http.MethodPost, "/api/v1/push", io.MultiReader(strings.NewReader(body)))
	request.Header.Set("Content-Encoding", encoding)
	response := httptest.NewRecorder()
	f.server.ServeHTTP(response, request)
	return response
}

func TestBodiesMayBeCompressed(t *testing.T) {
	t.Parallel()
	const limit = 200 << 10
	f := setup(t, func(f *fixture) { f.settings.MaxBodyBytes = limit })
	full := plainPush + strings.Repeat(" ", limit-len(plainPush))

	for _, test := range []struct {
		name, encoding, body string
		status               int
	}{
		{"gzip", "gzip", gzipped(t, plainPush), 201},
		{"at the limit", "gzip", gzipped(t, full), 201},
		{"too large when decompressed", "gzip", gzipped(t, full+" "), 413},
		{"too large as sent", "gzip", gzipped(t, plainPush) + strings.Repeat(gzipped(t, ""), limit/18), 413},
		{"cut off", "gzip", gzipped(t, plainPush)[:30], 400},
		{"only the magic number", "gzip", "\x1f\x8b", 400},
		{"another compression", "zstd", "\x28\xb5\x2f\xfd", 415},
		{"compressed twice", "gzip, gzip", gzipped(t, gzipped(t, plainPush)), 415},
		{"decompressed by a proxy", "gzip", plainPush, 201},
		{"a character set", "utf-8", plainPush, 201},
	} {
		response := pushEncoded(f, test.encoding, test.body)
		require.Equal(t, test.status, response.Code, "%s: %s", test.name, response.Body)
	}

	require.Equal(t, 201, f.do("POST", "/api/v1/push", gzipped(t, full), "Content-Encoding", "gzip").Code)
	require.Zero(t, f.server.env.BodyMemory.Used(), "all memory was released")
}

func TestDecompressedBytesCountAsBodyMemory(t *testing.T) {
	t.Parallel()
	f := setup(t)
	others := f.server.env.BodyMemory.NewHold()
	require.True(t, others.TryResize(f.server.env.BodyMemory.Size()-web.FirstBodyPiece))

	require.Equal(t, 201, pushEncoded(f, "gzip", gzipped(t, plainPush)).Code)

	// A smaller body could fit into a pooled buffer, and need no more memory.
	response := pushEncoded(f, "gzip", gzipped(t, plainPush+strings.Repeat(" ", web.MaxPooled)))
	require.Contains(t, response.Body.String(), `"reason":"overloaded"`)
}
