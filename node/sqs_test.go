package node_test

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	sdk "github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/stretchr/testify/require"

	"waggle/api/sqs/sqstest"
	"waggle/internal/testkit"
	"waggle/node"
	"waggle/pg/pgtest"
)

const (
	sqsOpenLog = "sqs listener open"
	sqsSecret  = "0123456789abcdef0123"
)

// writeSQSKey writes a keys file with one key, which has sqsSecret and all roles.
func writeSQSKey(t *testing.T, path, id string) {
	t.Helper()
	text := fmt.Sprintf("keys:\n  %s:\n    secret: %q\n    subject: billing\n    role: admin\n", id, sqsSecret)
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
}

// sqsKeySettings turns authentication on, with the access key "billing" in the returned file.
func sqsKeySettings(t *testing.T) (settings []string, path string) {
	t.Helper()
	path = filepath.Join(t.TempDir(), "keys.yaml")
	writeSQSKey(t, path, "billing")
	return []string{
		"JWT_ENABLED=true", "JWT_SECRET=" + tokenSecret, "WAGGLE_SQS_KEYS_FILE=" + path, "WAGGLE_PUBLIC_METRICS=true",
	}, path
}

func withSQSKey(id, token string) func(*sdk.Options) {
	return func(o *sdk.Options) { o.Credentials = credentials.NewStaticCredentialsProvider(id, sqsSecret, token) }
}

func createSQSQueue(t *testing.T, client *sdk.Client, name string) *string {
	t.Helper()
	created, err := client.CreateQueue(t.Context(), &sdk.CreateQueueInput{QueueName: &name})
	require.NoError(t, err)
	return created.QueueUrl
}

func TestTheSQSListenerServesAndTheLeaderExpiresDigests(t *testing.T) {
	t.Parallel()
	database := pgtest.New(t)
	m := testkit.StartSQSCluster(t, database.URL, 1)[0]
	m.Log.Await(t, sqsOpenLog)
	queue := createSQSQueue(t, sqstest.NewClient(t, m.SQSURL()), "orders")
	require.Equal(t, m.SQSURL()+"/000000000000/orders", *queue)
	require.NotContains(t, m.Log.String(), "WG0041")

	conn := testkit.ConnectTo(t, database.URL)
	testkit.RunSQL(t, conn, `insert into waggle.sqs_digest (queue_id, digest, message_id, expires_at)
		values (1, gen_random_uuid(), gen_random_uuid(), now())`)
	admin := testkit.NewClient(t, m.URL)
	runs := func() bool { return admin.Admin().RunJob(t.Context(), "sqs_digests") == nil }
	testkit.Eventually(t, "the job runs", runs)
	testkit.AwaitSQL(t, conn, "count(*) = 0 from waggle.sqs_digest")
}

func TestSQSUsesTheCertificateKeysAndTokensOfTheBroker(t *testing.T) {
	t.Parallel()
	authority := node.NewAuthority(t)
	cert, key := authority.Certify(t, "127.0.0.1")
	settings, keysFile := sqsKeySettings(t)
	settings = append(settings, "WAGGLE_TLS_CERT="+cert, "WAGGLE_TLS_KEY="+key)
	m := testkit.StartSQSCluster(t, pgtest.New(t, pgtest.Finalized()).URL, 1, settings...)[0]

	trusted, err := os.ReadFile(authority.File)
	require.NoError(t, err)
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: x509.NewCertPool()}}
	require.True(t, transport.TLSClientConfig.RootCAs.AppendCertsFromPEM(trusted))
	defer transport.CloseIdleConnections()
	client := sqstest.NewClient(t, m.SQSURL(), withSQSKey("billing", ""), func(o *sdk.Options) {
		o.HTTPClient = &http.Client{Transport: transport}
	})
	list := func(id, token string) error {
		_, err := client.ListQueues(t.Context(), &sdk.ListQueuesInput{}, withSQSKey(id, token))
		return err
	}

	require.Equal(t, "https://"+m.SQSAddress()+"/000000000000/orders", *createSQSQueue(t, client, "orders"))
	require.ErrorContains(t, list("shipping", ""), "InvalidClientTokenId")
	require.NoError(t, list("any", strings.TrimPrefix(bearer(t, "read-only", "reports"), "Bearer ")))

	writeSQSKey(t, keysFile, "shipping")
	testkit.Eventually(t, "the new key works", func() bool { return list("shipping", "") == nil })
	require.ErrorContains(t, list("billing", ""), "InvalidClientTokenId")
}

func TestSQSFollowsTheAdvertisedURLRegionAndBrowserLists(t *testing.T) {
	t.Parallel()
	m := testkit.StartSQSCluster(t, pgtest.New(t, pgtest.Finalized()).URL, 1,
		"WAGGLE_SQS_ADVERTISE=https://sqs.invalid/", "WAGGLE_SQS_REGION=eu-west-1",
		"WAGGLE_ALLOWED_HOSTS=listed.invalid", "WAGGLE_ALLOWED_ORIGINS=https://app.invalid")[0]

	// The request goes to the listener, whatever its Host header says.
	status := func(host, origin string) int {
		request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, m.SQSURL()+"/?Action=ListQueues", nil)
		require.NoError(t, err)
		request.Host, request.Close = host, true
		if origin != "" {
			request.Header.Set("Origin", origin)
		}
		response, err := http.DefaultClient.Do(request)
		require.NoError(t, err)
		require.NoError(t, response.Body.Close())
		return response.StatusCode
	}
	require.Equal(t, http.StatusOK, status("listed.invalid", ""))
	require.Equal(t, http.StatusOK, status("sqs.invalid", ""))
	require.Equal(t, http.StatusForbidden, status("other.invalid", ""))
	require.Equal(t, http.StatusOK, status("listed.invalid", "https://app.invalid"))
	require.Equal(t, http.StatusForbidden, status("listed.invalid", "https://other.invalid"))

	queue := createSQSQueue(t, sqstest.NewClient(t, m.SQSURL()), "orders")
	require.Equal(t, "https://sqs.invalid/000000000000/orders", *queue)
	attributes := testkit.Call(t, http.MethodGet,
		m.SQSURL()+"/000000000000/orders?Action=GetQueueAttributes&AttributeName.1=QueueArn", "")
	require.Contains(t, attributes.Body, "arn:aws:sqs:eu-west-1:000000000000:orders")
}

func TestAStopAnswersSQSLongPolls(t *testing.T) {
	t.Parallel()
	m := testkit.StartSQSCluster(t, pgtest.New(t, pgtest.Finalized()).URL, 1)[0]
	client := sqstest.NewClient(t, m.SQSURL())
	queue := createSQSQueue(t, client, "orders")

	answered := make(chan error, 1)
	go func() {
		_, err := client.ReceiveMessage(t.Context(), &sdk.ReceiveMessageInput{QueueUrl: queue, WaitTimeSeconds: 20})
		answered <- err
	}()
	m.AwaitParked(t, 1)

	// A poll that waited to its end would exceed the 10 s that front ends get, and fail the stop.
	terminate(t, m)
	require.NoError(t, <-answered)

	// Until the drain delay is over, requests are served.
	m.Environ = append(m.Environ, "WAGGLE_DRAIN_DELAY=1h")
	m.Restart(t)
	defer m.Kill()
	m.Signal(syscall.SIGTERM)
	testkit.Eventually(t, "the broker drains", func() bool {
		return testkit.Call(t, http.MethodGet, m.URL+"/health/ready", "").Status == http.StatusServiceUnavailable
	})
	_, err := client.SendMessage(t.Context(), &sdk.SendMessageInput{QueueUrl: queue, MessageBody: aws.String("1")})
	require.NoError(t, err)
}

func TestTheSQSListenerOpensAfterAnOutageAtStartup(t *testing.T) {
	t.Parallel()
	database := pgtest.New(t, pgtest.Finalized()).URL
	settings, _ := sqsKeySettings(t)
	m, proxy := stoppedWithSpool(t, database, append(settings, "WAGGLE_SQS_LISTEN="+testkit.FreeAddress(t))...)

	m.Launch(t)
	m.Log.Await(t, spoolOnlyLog)
	_, err := net.Dial("tcp", m.SQSAddress())
	require.ErrorIs(t, err, syscall.ECONNREFUSED)

	proxy.Redirect(t, database)
	m.Log.Await(t, sqsOpenLog)
	client := sqstest.NewClient(t, m.SQSURL(), withSQSKey("billing", ""))
	createSQSQueue(t, client, "orders")
	_, err = client.ListQueues(t.Context(), &sdk.ListQueuesInput{}, withSQSKey("unknown", ""))
	require.ErrorContains(t, err, "InvalidClientTokenId")
}

func TestDevServesSQSAlsoAfterARestart(t *testing.T) {
	t.Parallel()
	folder := t.TempDir()
	dev := startDev(t, folder, "--sqs", "--brokers", "1", "--respawn")
	first := readDev(t, folder).Brokers[0]
	require.Regexp(t, `^http://127\.0\.0\.1:\d+$`, first.SQS)
	require.Empty(t, first.Kafka)
	dev.Log.Await(t, "sqs: "+first.SQS)

	require.NoError(t, syscall.Kill(first.PID, syscall.SIGKILL))
	testkit.Eventually(t, "the broker is back", func() bool { return readDev(t, folder).Brokers[0].PID != first.PID })
	require.Equal(t, first.SQS, readDev(t, folder).Brokers[0].SQS)

	// A delayed message needs the broker's own timer service, whose loop fires it.
	client := sqstest.NewClient(t, first.SQS)
	queue := createSQSQueue(t, client, "orders")
	message := &sdk.SendMessageInput{QueueUrl: queue, MessageBody: aws.String("later"), DelaySeconds: 1}
	_, err := client.SendMessage(t.Context(), message)
	require.NoError(t, err)
	received, err := client.ReceiveMessage(t.Context(), &sdk.ReceiveMessageInput{QueueUrl: queue, WaitTimeSeconds: 20})
	require.NoError(t, err)
	require.Len(t, received.Messages, 1)
	stopDev(t, dev, folder)
}

// The configuration of the Compose overlay, with fixed servers in place of Docker's name server.
func TestHAProxyPassesSignedSQSRequests(t *testing.T) {
	t.Parallel()
	haproxy, err := exec.LookPath("haproxy")
	if err != nil {
		t.Skip("SKIPPED: haproxy is not installed")
	}
	settings, _ := sqsKeySettings(t)
	m := testkit.StartSQSCluster(t, pgtest.New(t, pgtest.Finalized()).URL, 1, settings...)[0]
	_, httpPort, err := net.SplitHostPort(strings.TrimPrefix(m.URL, "http://"))
	require.NoError(t, err)

	text, err := os.ReadFile("../deploy/haproxy/sqs.cfg")
	require.NoError(t, err)
	global, resolvers, _ := strings.Cut(string(text), "resolvers engine\n")
	_, rest, _ := strings.Cut(resolvers, "\n\n")
	address := testkit.FreeAddress(t)
	config := strings.NewReplacer(
		"bind :9324", "bind "+address,
		"fd-hard-limit 50000", "maxconn 100",
		"check port 6632", "check port "+httpPort,
		" resolvers engine init-addr none", "",
		// The second server is ready, but its SQS listener is closed.
		"server-template broker 50 broker:9324",
		"server open "+m.SQSAddress()+"\n    server closed "+testkit.FreeAddress(t),
	).Replace(global + rest)
	require.NotContains(t, config, "resolvers")
	require.NotContains(t, config, ":9324")

	shell := testkit.Shell{T: t, Dir: t.TempDir()}
	shell.Write("sqs.cfg", config)
	proxy := testkit.StartProgram(t, haproxy, nil, nil, "-db", "-f", filepath.Join(shell.Dir, "sqs.cfg"))
	defer proxy.Kill()
	testkit.Eventually(t, "HAProxy listens", func() bool {
		conn, err := net.DialTimeout("tcp", address, time.Second)
		return err == nil && conn.Close() == nil
	})

	client := sqstest.NewClient(t, "http://"+address, withSQSKey("billing", ""))
	for range 4 {
		require.Equal(t, "http://"+address+"/000000000000/orders", *createSQSQueue(t, client, "orders"))
	}
}
