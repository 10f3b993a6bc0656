package objecttest

import (
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"waggle/api/sqs/sqstest"
	"waggle/broker/segment"
	"waggle/client"
	"waggle/internal/testkit"
	"waggle/internal/testkit/storetest"
	"waggle/pg/pgtest"
)

const meshOff = "WAGGLE_MESH=off"

var withKey = "WAGGLE_ENCRYPTION_KEY=" + strings.Repeat("5a", 32)

// directOutdatedOptions pushes through a broker that has not heard that the queue has become encrypted.
func directOutdatedOptions(t *testing.T, endpoint string) {
	s := newSite(t, endpoint)
	pusher := s.startDirect(withKey, meshOff)
	s.startReader(withKey, meshOff) // it takes the commands from here on
	sender := sqstest.NewClient(t, pusher.SQSURL())
	producer := pusher.producer()

	for protocol, push := range map[string]func(name string) error{
		"http": func(name string) error {
			_, err := pusher.Push(t.Context(), []client.Item{{Queue: name, Payload: randomPayload(2 * largePush)}})
			return err
		},
		"kafka": func(name string) error {
			record := &kgo.Record{Topic: name, Value: randomPayload(2 * largePush)}
			return producer.ProduceSync(t.Context(), record).FirstErr()
		},
		"sqs": func(name string) error {
			found, err := sender.GetQueueUrl(t.Context(), &sqs.GetQueueUrlInput{QueueName: &name})
			if err != nil {
				return err
			}
			body := string(randomPayload(2 * largePush))
			message := &sqs.SendMessageInput{QueueUrl: found.QueueUrl, MessageBody: &body}
			_, err = sender.SendMessage(t.Context(), message)
			return err
		},
	} {
		s.run("queue", "configure", protocol, "storage=direct")
		require.NoError(t, push(protocol))
		s.requireReferences(protocol)
		before := s.objects()

		s.run("queue", "configure", protocol, "encryptionEnabled=true")
		for range 2 {
			require.NoError(t, push(protocol))
		}

		added := slices.DeleteFunc(s.objects(), func(name string) bool { return slices.Contains(before, name) })
		require.NotEmpty(t, added, protocol)
		for _, name := range added {
			first, err := storetest.Read(t.Context(), s.store, name, 0, 1)
			require.NoError(t, err)
			assert.True(t, segment.IsSealed(first), "%s has uploaded a body in clear", protocol)
		}
	}
}

// keylessSpool takes the database from a broker without a key, after another has encrypted a queue.
func keylessSpool(t *testing.T, endpoint string) {
	s := newSite(t, endpoint)
	keyed := s.start(withKey, meshOff)
	database := pgtest.NewProxy(t, s.database.URL)
	dir := t.TempDir()
	keyless := s.startReader(meshOff, "FILE_BUFFER_DIR="+dir, "WAGGLE_DATABASE_URL="+database.URL())
	keyless.push(queue, nil, "a")

	s.url = keyed.URL
	s.configure("encryptionEnabled=true")
	database.Redirect(t, "postgres://"+testkit.FreeAddress(t))
	database.Cut()

	body := `{"items":[{"queue":"` + queue + `","payload":"a secret"}]}`
	response, err := http.Post(keyless.URL+"/api/v1/push", "application/json", strings.NewReader(body))
	require.NoError(t, err)
	defer func() { _ = response.Body.Close() }()
	text, err := io.ReadAll(response.Body)
	require.NoError(t, err)
	require.Contains(t, string(text), "--encryption-keys-file")

	files, err := filepath.Glob(filepath.Join(dir, "*", "*"))
	require.NoError(t, err)
	for _, path := range files {
		content, err := os.ReadFile(path)
		require.NoError(t, err)
		require.NotContains(t, string(content), "a secret")
	}
}
