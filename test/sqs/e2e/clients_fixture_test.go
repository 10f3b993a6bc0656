package e2e_test

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

const (
	clientsJWTSecret = "the secret of the SQS end-to-end tests"
	clientsKeySecret = "0123456789abcdef0123456789abcdef"
	// clientsCurrentPython has the current releases of boto3 and Celery.
	clientsCurrentPython = "bin/sqs/python/bin/python3"
)

const clientsKeysFile = `keys:
  worker: {secret: %[1]s, subject: billing, role: read-write, tenant: %[2]s}
  reader: {secret: %[1]s, subject: monitor, role: read-only, tenant: %[2]s}
`

// clientsCredentials are made up for the test's own brokers.
type clientsCredentials struct{ keyID, secret, token string }

var (
	clientsAnyKey    = clientsCredentials{keyID: "dummy", secret: "dummy"}
	clientsWorkerKey = clientsCredentials{keyID: "worker", secret: clientsKeySecret}
	clientsReaderKey = clientsCredentials{keyID: "reader", secret: clientsKeySecret}
)

// environment holds these credentials, and no other AWS setting, profile or proxy of the user.
func (c clientsCredentials) environment(t *testing.T) []string {
	environment := append(
		testkit.ClientEnvironment(t, "bin/sqs"),
		"AWS_EC2_METADATA_DISABLED=true",
		"AWS_DEFAULT_REGION=us-east-1",
		"AWS_ACCESS_KEY_ID="+c.keyID,
		"AWS_SECRET_ACCESS_KEY="+c.secret,
		"BOTO_CONFIG="+os.DevNull,
		"PYTHONDONTWRITEBYTECODE=1",
		"NODE_NO_WARNINGS=1",
		"LC_ALL=C.UTF-8",
	)
	if c.token != "" {
		environment = append(environment, "AWS_SESSION_TOKEN="+c.token)
	}
	return environment
}

// clientsTarget is where a client connects, and as whom.
type clientsTarget struct {
	brokers     testkit.Cluster
	credentials clientsCredentials
}

// clientsTargets are three open brokers, and three that need an access key or a token of the same tenant.
type clientsTargets struct{ open, key, token clientsTarget }

func (c clientsTargets) byName() map[string]clientsTarget {
	return map[string]clientsTarget{"open": c.open, "key": c.key, "token": c.token}
}

// clientsStartOpen skips the test unless `make test-sqs` runs it.
func clientsStartOpen(t *testing.T) clientsTarget {
	t.Helper()
	if os.Getenv("WAGGLE_TEST_SQS") == "" {
		t.Skip("needs other SQS clients: run `make test-sqs`")
	}
	return clientsTarget{testkit.StartSQSCluster(t, pgtest.New(t, pgtest.Finalized()).URL, 3), clientsAnyKey}
}

func clientsStartTargets(t *testing.T) clientsTargets {
	t.Helper()
	open := clientsStartOpen(t)

	tenant := uuid.NewString()
	keys := filepath.Join(t.TempDir(), "keys.yml")
	require.NoError(t, os.WriteFile(keys, fmt.Appendf(nil, clientsKeysFile, clientsKeySecret, tenant), 0o600))
	secured := testkit.StartSQSCluster(t, pgtest.New(t, pgtest.Finalized()).URL, 3, "WAGGLE_SQS_KEYS_FILE="+keys,
		"WAGGLE_JWT_ENABLED=true", "WAGGLE_JWT_SECRET="+clientsJWTSecret, "WAGGLE_JWT_TENANT_CLAIM=tenant")

	session := clientsAnyKey
	session.token = testkit.SignToken(t, clientsJWTSecret, "read-write", tenant)
	return clientsTargets{
		open:  open,
		key:   clientsTarget{secured, clientsWorkerKey},
		token: clientsTarget{secured, session},
	}
}

// clientsCommand returns a command that is killed if it hangs.
func clientsCommand(t *testing.T, environment []string, words ...string) *exec.Cmd {
	ctx, cancel := context.WithTimeout(t.Context(), 3*testkit.Timeout)
	t.Cleanup(cancel)

	command := exec.CommandContext(ctx, words[0], words[1:]...)
	command.Env = environment
	return command
}

// clientsRun returns the output of a command that must succeed.
func clientsRun(t *testing.T, environment []string, words ...string) string {
	t.Helper()
	output, err := clientsCommand(t, environment, words...).CombinedOutput()
	require.NoError(t, err, "%s", output)
	return string(output)
}
