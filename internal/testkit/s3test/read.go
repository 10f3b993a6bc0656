// Package s3test provides object stores on loopback for tests, injects faults, and reads what they hold.
package s3test

import (
	"bytes"
	"compress/gzip"
	"io"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/klauspost/compress/zstd"
	"github.com/stretchr/testify/require"
)

// The bucket and the dummy credentials of every store.
const (
	Bucket    = "archive"
	AccessKey = "dummy-access-key"
	SecretKey = "dummy-secret-key"
)

// NoMetadata belongs in the environment of every broker that has an s3 destination.
const NoMetadata = "AWS_EC2_METADATA_DISABLED=true"

// Keys returns the keys of a destination that writes to the store at endpoint, for a YAML flow mapping.
func Keys(endpoint string) string {
	return `type: s3, endpoint: "` + endpoint + `", bucket: ` + Bucket +
		", accessKeyId: " + AccessKey + ", secretAccessKey: " + SecretKey
}

// Objects are the contents of a bucket, by name.
type Objects map[string][]byte

// Names returns the names in the order of a listing.
func (o Objects) Names() []string { return slices.Sorted(maps.Keys(o)) }

// Lines reads an archive naively: it decompresses every object, in the order of a listing.
func (o Objects) Lines(t testing.TB) []string {
	t.Helper()
	var lines []string
	for _, name := range o.Names() {
		text := decompress(t, name, o[name])
		require.True(t, strings.HasSuffix(text, "\n"), "%s must end with a line break", name)
		lines = append(lines, strings.Split(strings.TrimSuffix(text, "\n"), "\n")...)
	}
	return lines
}

func decompress(t testing.TB, name string, body []byte) string {
	var reader io.Reader
	if strings.HasSuffix(name, ".zst") {
		decoder, err := zstd.NewReader(bytes.NewReader(body), zstd.WithDecoderConcurrency(1))
		require.NoError(t, err)
		defer decoder.Close()
		reader = decoder
	} else {
		decoder, err := gzip.NewReader(bytes.NewReader(body))
		require.NoError(t, err, name)
		reader = decoder
	}

	text, err := io.ReadAll(reader)
	require.NoError(t, err, name)
	return string(text)
}
