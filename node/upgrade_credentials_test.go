package node_test

import (
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"

	"github.com/golang-jwt/jwt/v5"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

// credentials checks that a rollback neither opens a protected cluster nor widens a restricted credential.
func (u upgrade) credentials(t *testing.T) {
	const signer, exitUsage, exitRefused = "the secret of JWTs", 2, 4
	withJWT := []string{"WAGGLE_JWT_ENABLED=true", "WAGGLE_JWT_SECRET=" + signer}
	database := pgtest.New(t, pgtest.Empty()).URL
	m := u.start(t, database, 1, withJWT...)[0]
	replace(t, m, testkit.Program(t))
	require.Zero(t, migrate(t, testkit.Program(t), database, "finalize").code)

	key := testkit.APIKey(t, database, "create", "mailer", "--grant=produce:mine")
	claims := jwt.MapClaims{"sub": "mailer", "waggle_grants": []string{"produce:mine"}}
	token, err := jwt.NewWithClaims(jwt.SigningMethodHS256, claims).SignedString([]byte(signer))
	require.NoError(t, err)
	admin := testkit.SignToken(t, signer, "admin", "")

	m.Environ = append(m.Environ, "--api-keys") // Kafka clients may be sent to either broker
	replace(t, m, testkit.Program(t))
	protected := testkit.NewMember(t, "protected", database, "--api-keys")
	protected.EnableKafka(t)
	protected.EnableSQS(t)
	protected.Restart(t)
	require.Equal(t, http.StatusCreated, pushAs(t, protected, key, "mine"))
	require.Equal(t, http.StatusCreated, pushAs(t, m, token, "mine"))
	require.Equal(t, http.StatusCreated, pushAs(t, m, admin, "theirs"))

	everything := []string{"HTTP push", "HTTP pop", "SQS send", "Kafka produce"}
	owner := testkit.APIKey(t, database, "create", "owner", "--grant=manage:theirs")
	require.Equal(t, everything, allowedFor(t, protected, owner))
	require.Empty(t, allowedFor(t, protected, key))

	// While a key exists, the old release cannot start, even without the flag.
	target := "--target-version=" + strconv.Itoa(u.step)
	require.Equal(t, exitRefused, migrate(t, testkit.Program(t), database, "down", target).code)
	u.refused(t, database)

	testkit.APIKey(t, database, "revoke", "mailer")
	testkit.APIKey(t, database, "revoke", "owner")
	down := migrate(t, testkit.Program(t), database, "down", target)
	require.Zero(t, down.code, down.stderr)
	testkit.Eventually(t, "a new broker that is left running refuses the key", func() bool {
		return pushAs(t, protected, key, "mine") == http.StatusUnauthorized
	})
	require.Equal(t, http.StatusUnauthorized, pushAs(t, protected, "", "mine"))

	file := filepath.Join(t.TempDir(), "keys.yaml")
	const entry = `keys: {mailer: {secret: 9f2c41d07be35a68c1d4, subject: mailer, grants: ["produce:mine"]}}`
	require.NoError(t, os.WriteFile(file, []byte(entry), 0o600))
	for cause, settings := range map[string][]string{
		"--api-keys":      {"--api-keys"},
		"--sqs-keys-file": append(withJWT, "WAGGLE_SQS_KEYS_FILE="+file),
	} {
		old := testkit.NewMember(t, "old", database, settings...)
		old.EnableSQS(t)
		old.Build = u.old
		old.Launch(t)
		require.Equal(t, exitUsage, old.ExitCode(t, testkit.Timeout), old.Log)
		require.Contains(t, old.Log.String(), cause)
	}

	protected.Signal(syscall.SIGTERM)
	require.Zero(t, protected.ExitCode(t, testkit.Timeout))
	m.Environ = m.Environ[:len(m.Environ)-1]
	replace(t, m, u.old)
	require.Equal(t, everything, allowedFor(t, m, admin))
	require.Empty(t, allowedFor(t, m, key))
	require.Empty(t, allowedFor(t, m, token))
}

func pushAs(t *testing.T, m *testkit.Member, token, queue string) int {
	t.Helper()
	body := `{"items":[{"queue":"` + queue + `","payload":1}]}`
	return testkit.Call(t, http.MethodPost, m.URL+"/api/v1/push", body, "Authorization", token).Status
}

// allowedFor lists what a credential can do with the queue "theirs".
func allowedFor(t *testing.T, m *testkit.Member, token string) (allowed []string) {
	t.Helper()
	note := func(what string, succeeded bool) {
		if succeeded {
			allowed = append(allowed, what)
		}
	}

	note("HTTP push", pushAs(t, m, token, "theirs") == http.StatusCreated)
	popped := testkit.Call(t, http.MethodGet, m.URL+"/api/v1/pop/queue/theirs", "", "Authorization", token)
	note("HTTP pop", popped.Status < http.StatusBadRequest)

	sqs := func(action, body string) bool {
		return testkit.Call(t, http.MethodPost, m.SQSURL(), body, "X-Amz-Security-Token", token,
			"Content-Type", "application/x-amz-json-1.0", "X-Amz-Target", "AmazonSQS."+action).Status == http.StatusOK
	}
	note("SQS send", sqs("SendMessage", `{"QueueUrl":"`+m.SQSURL()+`/000000000000/theirs","MessageBody":"1"}`))

	kafka, err := kgo.NewClient(kgo.SeedBrokers(m.KafkaAddress()), kgo.RecordRetries(1),
		kgo.SASL(plain.Auth{User: "mailer", Pass: token}.AsMechanism()))
	require.NoError(t, err)
	defer kafka.Close()
	record := &kgo.Record{Topic: "theirs", Value: []byte("1")}
	note("Kafka produce", kafka.Ping(t.Context()) == nil && kafka.ProduceSync(t.Context(), record).FirstErr() == nil)
	return allowed
}
