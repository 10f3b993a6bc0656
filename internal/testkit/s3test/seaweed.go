package s3test

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/stretchr/testify/require"

	"waggle/internal/testkit"
)

// WriterKey goes with SecretKey, and may only write. SeaweedFS creates missing buckets for AccessKey.
const WriterKey = "dummy-writer-key"

// Seaweed is a private SeaweedFS server that holds Bucket.
type Seaweed struct {
	// URL is the endpoint.
	URL string

	client *minio.Client
}

// StartSeaweed runs $WEED, or else the program that deploy/dev/ensure-seaweedfs.sh has installed, until the test ends.
// It skips the test unless WAGGLE_TEST_CONNECTORS is set.
func StartSeaweed(t testing.TB) *Seaweed {
	t.Helper()
	if os.Getenv("WAGGLE_TEST_CONNECTORS") == "" {
		t.Skip("run `make test-connectors`")
	}

	dir := t.TempDir()
	identities := filepath.Join(dir, "s3.json")
	const config = `{"identities": [{"name": "test", "credentials": [{"accessKey": %q, "secretKey": %q}],
		"actions": ["Admin", "Read", "List", "Write"]},
		{"name": "writer", "credentials": [{"accessKey": %q, "secretKey": %q}], "actions": ["Write"]}]}`
	text := fmt.Appendf(nil, config, AccessKey, SecretKey, WriterKey, SecretKey)
	require.NoError(t, os.WriteFile(identities, text, 0o600))

	address := testkit.FreeAddress(t)
	arguments := []string{
		"-logdir=" + dir, "server", "-dir=" + dir, "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-master.telemetry=false",
		"-master.volumeSizeLimitMB=64", "-volume.max=256", "-volume.minFreeSpace=0",
		"-s3", "-s3.config=" + identities, "-s3.ip.bind=127.0.0.1", "-s3.port.iceberg=0",
		"-s3.port=" + portOf(t, address),
	}
	for _, flag := range []string{
		"master.port", "master.port.grpc", "volume.port", "volume.port.grpc", "filer.port", "filer.port.grpc",
		"s3.port.grpc",
	} {
		arguments = append(arguments, "-"+flag+"="+portOf(t, testkit.FreeAddress(t)))
	}
	process := testkit.StartProgram(t, findWeed(t), []string{"HOME=" + dir, NoMetadata}, io.Discard, arguments...)

	client, err := minio.New(address, &minio.Options{
		Creds: credentials.NewStaticV4(AccessKey, SecretKey, ""), Region: "us-east-1", MaxRetries: 1,
	})
	require.NoError(t, err)

	s := &Seaweed{URL: "http://" + address, client: client}
	s.awaitBucket(t, process)
	return s
}

func (s *Seaweed) awaitBucket(t testing.TB, process *testkit.Process) {
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()

	for {
		err := s.client.MakeBucket(ctx, Bucket, minio.MakeBucketOptions{})
		if err == nil {
			return
		}

		select {
		case <-process.Done:
			require.FailNow(t, "SeaweedFS has exited", "%v", process.Log)
		case <-ctx.Done():
			require.NoError(t, err, "create the bucket")
		case <-time.After(200 * time.Millisecond):
		}
	}
}

// Objects lists a prefix and downloads everything in it.
func (s *Seaweed) Objects(t testing.TB, prefix string) Objects {
	t.Helper()
	objects := Objects{}
	options := minio.ListObjectsOptions{Prefix: prefix, Recursive: true}
	for listed := range s.client.ListObjectsIter(t.Context(), Bucket, options) {
		require.NoError(t, listed.Err)
		object, err := s.client.GetObject(t.Context(), Bucket, listed.Key, minio.GetObjectOptions{})
		require.NoError(t, err)

		objects[listed.Key], err = io.ReadAll(object)
		require.NoError(t, err, listed.Key)
		require.NoError(t, object.Close())
	}
	return objects
}

func findWeed(t testing.TB) string {
	home, err := os.UserHomeDir()
	require.NoError(t, err)

	cache := cmp.Or(os.Getenv("XDG_CACHE_HOME"), filepath.Join(home, ".cache"))
	return cmp.Or(os.Getenv("WEED"), filepath.Join(cache, "waggle", "seaweedfs", "bin", "weed"))
}

func portOf(t testing.TB, address string) string {
	_, port, err := net.SplitHostPort(address)
	require.NoError(t, err)
	return port
}
