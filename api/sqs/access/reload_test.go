package access

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/api/sqs/protocol"
)

// try authenticates a request that is signed with the secret.
func (f *fixture) try(t *testing.T, secret string) *protocol.Error {
	t.Helper()
	_, refusal := f.Authenticate(signedRequest(t, func(s *signing) { s.secret = secret }), []byte(testBody))
	return refusal
}

// whileRunning calls test while Run follows the file, on a fake clock.
func whileRunning(t *testing.T, f *fixture, test func(t *testing.T)) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		done := make(chan error, 1)
		go func() { done <- f.Run(ctx) }()

		test(t)
		cancel()
		require.NoError(t, <-done)
	})
}

func awaitPolls(n time.Duration) {
	time.Sleep(n * pollInterval)
	synctest.Wait()
}

func TestChangedAndRemovedKeysStopWorking(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	whileRunning(t, f, func(t *testing.T) {
		require.Nil(t, f.try(t, keySecret))

		// The file keeps its size.
		rotated := strings.ToUpper(keySecret)
		writeFile(t, f.path, edited(keySecret, rotated))
		awaitPolls(2)
		require.Nil(t, f.try(t, rotated))
		requireRefusal(t, f.try(t, keySecret), protocol.SignatureDoesNotMatch, "does not match")

		writeFile(t, f.path, "")
		awaitPolls(2)
		requireRefusal(t, f.try(t, rotated), protocol.InvalidClientTokenID, "is unknown")
	})
}

func TestBrokenFileKeepsTheKeysAndIsLoggedOnce(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	whileRunning(t, f, func(t *testing.T) {
		writeFile(t, f.path, edited("read-write", "owner"))
		awaitPolls(10)
		require.Nil(t, f.try(t, keySecret))
		require.Equal(t, 1, f.logged("WG0948"))

		require.NoError(t, os.Remove(f.path))
		awaitPolls(10)
		require.Nil(t, f.try(t, keySecret))
		require.Equal(t, 2, f.logged("WG0948"))

		writeFile(t, f.path, billingFile)
		awaitPolls(10)
		require.Equal(t, 2, f.logs.FilterMessage("SQS access keys loaded").Len())
	})
}

func TestHalfWrittenFileIsNotUsed(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	withoutTenant, _, _ := strings.Cut(billingFile, "    tenant")
	writeFile(t, f.path, withoutTenant)
	f.poll()

	caller, refusal := f.Authenticate(signedRequest(t), []byte(testBody))
	require.Nil(t, refusal)
	require.Equal(t, billing, caller)
}

// The kubelet writes each version of a Secret to a new folder, and renames a link to it over ..data.
func TestKubernetesSecretIsReloaded(t *testing.T) {
	t.Parallel()
	volume := t.TempDir()
	publish := func(t *testing.T, version, text string) {
		require.NoError(t, os.Mkdir(filepath.Join(volume, version), 0o700))
		writeFile(t, filepath.Join(volume, version, "keys.yaml"), text)
		require.NoError(t, os.Symlink(version, filepath.Join(volume, "..data_tmp")))
		require.NoError(t, os.Rename(filepath.Join(volume, "..data_tmp"), filepath.Join(volume, "..data")))
	}
	publish(t, "..1", "keys:\n")
	path := filepath.Join(volume, "keys.yaml")
	require.NoError(t, os.Symlink(filepath.Join("..data", "keys.yaml"), path))

	f := newFixture(t, func(config *Config) { config.KeysFile = path })
	whileRunning(t, f, func(t *testing.T) {
		requireRefusal(t, f.try(t, keySecret), protocol.InvalidClientTokenID, "is unknown")

		publish(t, "..2", billingFile)
		awaitPolls(2)
		require.Nil(t, f.try(t, keySecret))
	})
}
