package connector

import (
	"errors"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const objectStoreFile = `bucket: history
prefix: a/b
endpoint: https://127.0.0.1:8333
region: eu-west-1
pathStyle: true
accessKeyId: id
secretAccessKey: ${SECRET}
sessionToken: token
tls: {serverName: store}
`

func parseStoreText(text string) (*ObjectStore, error) {
	file, errs := parseObjectStore([]byte(text), func(name string) string {
		return map[string]string{"SECRET": "hunter2", "AWS_ACCESS_KEY_ID": "ambient"}[name]
	})
	return file, errors.Join(errs...)
}

func TestAnObjectStoreHasTheKeysOfAnArchive(t *testing.T) {
	t.Parallel()
	names := []string{"compression", "objectBytes", "flushSeconds"} // only an archive has these
	for _, k := range keysOf(reflect.TypeFor[objectStoreKeys]()) {
		names = append(names, k.name)
	}
	for _, k := range keysOf(reflect.TypeFor[Archive]()) {
		require.Contains(t, names, k.name)
	}
}

func TestAnObjectStoreIsReadInAnyOrder(t *testing.T) {
	t.Parallel()
	want := Archive{
		Bucket: "history", Prefix: "a/b", Endpoint: "https://127.0.0.1:8333", Region: "eu-west-1", PathStyle: new(true),
		AccessKeyID: "id", SecretAccessKey: "hunter2", SessionToken: "token",
	}
	random := rand.New(rand.NewPCG(1, 2))
	lines := strings.Split(objectStoreFile+"type: s3", "\n")
	for range 100 {
		random.Shuffle(len(lines), reflect.Swapper(lines))
		separator := []string{"\n", "\r\n", " # comment\n\n"}[random.IntN(3)]
		file, err := parseStoreText(strings.Join(lines, separator))
		require.NoError(t, err)
		require.Equal(t, want, file.Destination.Archive)
		require.Equal(t, "store", file.Destination.TLS.ServerName)
	}
}

func TestAnObjectStoreErrorNamesItsKey(t *testing.T) {
	t.Parallel()
	for _, row := range []struct{ old, changed, want string }{
		{objectStoreFile, "", "the file is empty"},
		{objectStoreFile, "- hunter2", "must be a mapping"},
		{"bucket:", "buckets:", "did you mean bucket?"},
		{"history", "s3://history", "bucket: must be a bucket's name"},
		{"a/b", "../b", "prefix: must be a path"},
		{"https://", "https://id:hunter2@", "endpoint: must be"},
		{"https:", "http:", "tls: has no effect"},
		{"store}", "a/b}", "tls.serverName: must be"},
		{"accessKeyId: id", "", "accessKeyId: is required"},
		{"${SECRET}", "${UNSET}", "UNSET"},
		{"pathStyle: true", "compression: gzip", "compression: unknown key"},
		{"pathStyle: true", "---", "one YAML document"},
	} {
		_, err := parseStoreText(strings.Replace(objectStoreFile, row.old, row.changed, 1))
		require.ErrorContains(t, err, row.want)
		require.NotContains(t, err.Error(), "hunter2")
	}
}

func FuzzObjectStore(f *testing.F) {
	f.Add(objectStoreFile)
	f.Fuzz(func(t *testing.T, text string) {
		if strings.Contains(strings.ToLower(text), "file") {
			t.Skip("the text may name a file to read")
		}
		if file, err := parseStoreText(text); err == nil {
			require.Regexp(t, validBucket, file.Destination.Bucket)
			require.True(t, isPrefix(file.Destination.Prefix))
		}
	})
}
