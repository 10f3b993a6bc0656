package e2e_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/internal/testkit"
)

// clientsDocumentedAddress is that of `waggle dev --sqs`. The test replaces it with its own broker's.
const clientsDocumentedAddress = "127.0.0.1:9324"

var clientsSnippetBlock = regexp.MustCompile("(?ms)^```(?:sh|python)\n(.*?)^```$")

func TestTheDocumentedSnippetsRun(t *testing.T) {
	t.Parallel()
	target := clientsStartOpen(t)
	page, err := os.ReadFile(testkit.Path(t, "docs/clients/sqs.md"))
	require.NoError(t, err)

	address := target.brokers[0].SQSAddress()
	local := strings.NewReplacer(clientsDocumentedAddress, address, "bin/waggle", testkit.Program(t))
	blocks := clientsSnippetBlock.FindAllStringSubmatch(local.Replace(string(page)), -1)
	require.Len(t, blocks, 6)
	require.Equal(t, "make up ARGS=--sqs\n", blocks[0][1])

	cli, boto, tasks, celery, crossing := blocks[1][1], blocks[2][1], blocks[3][1], blocks[4][1], blocks[5][1]
	for _, code := range []string{cli, boto, tasks} {
		require.Contains(t, code, address)
	}
	for _, code := range []string{cli, crossing} {
		require.Equal(t, strings.Count(code, "aws "), strings.Count(code, "aws --endpoint-url $ENDPOINT "))
	}

	python := testkit.Path(t, clientsCurrentPython)
	environment := append(target.credentials.environment(t),
		"PATH="+filepath.Dir(python)+":/usr/bin:/bin", "WAGGLE_URL="+target.brokers[1].URL)

	t.Run("awscli", func(t *testing.T) {
		output := clientsRun(t, environment, "sh", "-euc", cli+crossing)
		require.Contains(t, output, "5d41402abc4b2a76b9719d911017c592", "the digest of hello")
		require.Contains(t, output, `{"from":"sqs"}`)
		require.Contains(t, output, `"{\"from\":\"http\"}"`)
	})

	t.Run("boto3", func(t *testing.T) {
		require.Equal(t, "created\npaid\n", clientsRun(t, environment, python, "-c", boto))
	})

	t.Run("celery", func(t *testing.T) {
		folder := t.TempDir()
		require.NoError(t, os.WriteFile(filepath.Join(folder, "tasks.py"), []byte(tasks), 0o600))

		// With exec, the worker itself gets the signal that stops it.
		script := `cd "$1"; ` + strings.Replace(celery, "\ncelery ", "\nexec celery ", 1)
		worker := clientsStartWorker(t, environment, "sh", "-euc", script, "sh", folder)
		require.Regexp(t, `s: 5\n`, worker.Log.Await(t, "succeeded in"))
	})
}
