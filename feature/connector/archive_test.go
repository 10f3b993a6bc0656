package connector

import (
	"errors"
	"os"
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestTheDocumentedArchiveLoads(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile("../../docs/connectors/archive.md")
	require.NoError(t, err)

	example := regexp.MustCompile("(?s)```yaml(.*?)```").FindSubmatch(text)[1]
	file, errs := parse(example, func(string) string { return "dummy" })
	require.Empty(t, errs)
	require.EqualValues(t, 16<<20, file.Destinations["archive"].ObjectSize())
	require.Equal(t, 30*time.Second, file.Destinations["archive"].FlushInterval())
}

func TestArchiveKeysAreChecked(t *testing.T) {
	t.Parallel()
	const (
		store = "bucket: abc, region: r, "
		key   = "accessKeyId: a, secretAccessKey: hunter2, "
		valid = store + key
	)
	getenv := func(name string) string { return map[string]string{"AWS_EC2_METADATA_DISABLED": "true"}[name] }

	for keys, want := range map[string]string{
		key + "region: r":                                          "d.bucket: is required",
		key + "region: r, bucket: 's3://abc'":                      "d.bucket: must be a bucket's name",
		key + "bucket: abc":                                        "d.region: is required",
		key + "bucket: abc, region: a/b":                           "d.region: must be",
		store + "accessKeyId: a":                                   "d.secretAccessKey: is required",
		store + "role: {type: container}":                          "d.role.endpoint: is required",
		store + "role: {type: instance}":                           "AWS_EC2_METADATA_DISABLED",
		store + "role: {type: web-identity, arn: a}":               "d.role.tokenFile: is required",
		valid + "prefix: a/../b":                                   "d.prefix: must be",
		valid + "prefix: /a":                                       "d.prefix: must be",
		valid + "endpoint: 'https://u:hunter2@host'":               "d.endpoint: must be",
		valid + "endpoint: 'https://host/bucket'":                  "d.endpoint: must be",
		valid + "endpoint: 'host:9000'":                            "d.endpoint: must be",
		valid + "compression: lz4":                                 "d.compression: must be",
		valid + "objectBytes: 2GiB":                                "d.objectBytes: must be at most 1 GiB",
		valid + "flushSeconds: 86401":                              "d.flushSeconds: must be at most",
		valid + "delivery: key":                                    "d.delivery: must be partition",
		valid + "maxAttempts: 3":                                   "d.maxAttempts: does not apply",
		valid + "ratePerSecond: 3":                                 "d.ratePerSecond: does not apply",
		valid + "endpoint: 'http://h', tls: {}":                    "d.tls: has no effect",
		valid + "role: {type: web-identity, arn: a, tokenFile: f}": "d.role: cannot be combined",
	} {
		_, errs := parse([]byte("destinations: {d: {type: s3, queue: q, "+keys+"}}"), getenv)
		require.Len(t, errs, 1, keys)
		require.ErrorContains(t, errs[0], want)
		require.NotContains(t, errors.Join(errs...).Error(), "hunter2")
	}
}
