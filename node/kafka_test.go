package node_test

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"waggle/api/kafka"
	"waggle/api/kafka/kafkatest"
	"waggle/internal/testkit"
	"waggle/node"
	"waggle/pg/pgtest"
)

// awaitKafkaBrokers waits until the Metadata of one broker names exactly the expected ones.
func awaitKafkaBrokers(t *testing.T, asked *testkit.Member, expected ...*testkit.Member) {
	t.Helper()
	conn := kafkatest.Dial(t, asked.KafkaAddress())
	want := slices.Sorted(slices.Values(testkit.Cluster(expected).KafkaAddresses()))

	testkit.Eventually(t, fmt.Sprintf("%s names %v", asked.Name, want), func() bool {
		request := &kmsg.MetadataRequest{Version: 1, Topics: []kmsg.MetadataRequestTopic{}}
		var got []string
		for _, b := range kafkatest.Do[*kmsg.MetadataResponse](conn, request).Brokers {
			got = append(got, net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port))))
		}
		slices.Sort(got)
		return slices.Equal(got, want)
	})
}

func TestKafkaMetadataFollowsTheRegistry(t *testing.T) {
	t.Parallel()
	database := pgtest.New(t, pgtest.Finalized())
	c := testkit.StartKafkaCluster(t, database.URL, 2, "WAGGLE_MESH=off")
	awaitKafkaBrokers(t, c[0], c...)

	draining := testkit.NewMember(t, "draining", database.URL, "WAGGLE_MESH=off", "WAGGLE_DRAIN_DELAY=1h")
	draining.EnableKafka(t)
	draining.Restart(t)
	t.Cleanup(draining.Kill)
	awaitKafkaBrokers(t, c[0], c[0], c[1], draining)

	cluster, err := testkit.NewClient(t, c[0].URL).Admin().Cluster(t.Context())
	require.NoError(t, err)
	require.Equal(t, c[0].KafkaAddress(), cluster.Members[0].Kafka)

	draining.Signal(syscall.SIGTERM)
	awaitKafkaBrokers(t, draining, c...)
	awaitKafkaBrokers(t, c[0], c...)

	// A row that has come back without its address gets it again.
	conn := testkit.ConnectTo(t, database.URL)
	testkit.RunSQL(t, conn, "update waggle.broker set kafka = null where name = 'broker-1'")
	testkit.AwaitSQL(t, conn, "kafka is not null from waggle.broker where name = 'broker-1'")

	// A waiting fetch does not delay a stop.
	waiting := kafkatest.Dial(t, c[1].KafkaAddress())
	topics := []kmsg.MetadataRequestTopic{{Topic: kmsg.StringPtr("idle")}}
	kafkatest.Do[*kmsg.MetadataResponse](waiting, &kmsg.MetadataRequest{Topics: topics})
	waiting.Send(&kmsg.FetchRequest{
		Version: 4, MaxWaitMillis: 1 << 30, MinBytes: 1, MaxBytes: 1000,
		Topics: []kmsg.FetchRequestTopic{{Topic: "idle", Partitions: make([]kmsg.FetchRequestTopicPartition, 1)}},
	})
	c[1].Signal(syscall.SIGTERM)
	_, _ = io.Copy(io.Discard, waiting) // ends with the connection
	require.NoError(t, waiting.Close())
	require.Zero(t, c[1].ExitCode(t, testkit.Timeout))
}

func TestKafkaUsesTheCertificateAndTokensOfTheBroker(t *testing.T) {
	t.Parallel()
	authority := node.NewAuthority(t)
	cert, key := authority.Certify(t, "127.0.0.1")
	m := testkit.StartKafkaCluster(t, pgtest.New(t, pgtest.Finalized()).URL, 1,
		"WAGGLE_TLS_CERT="+cert, "WAGGLE_TLS_KEY="+key, "JWT_ENABLED=true", "JWT_SECRET="+tokenSecret)[0]

	trusted, err := os.ReadFile(authority.File)
	require.NoError(t, err)
	config := &tls.Config{RootCAs: x509.NewCertPool()}
	require.True(t, config.RootCAs.AppendCertsFromPEM(trusted))

	token := strings.TrimPrefix(bearer(t, "write-only", "billing"), "Bearer ")
	producer, err := kgo.NewClient(kgo.SeedBrokers(m.KafkaAddress()), kgo.AllowAutoTopicCreation(),
		kgo.DialTLSConfig(config), kgo.SASL(plain.Auth{User: "billing", Pass: token}.AsMechanism()))
	require.NoError(t, err)
	defer producer.Close()
	require.NoError(t, producer.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Value: []byte("1")}).FirstErr())

	unencrypted := kafkatest.Dial(t, m.KafkaAddress())
	unencrypted.Send(&kmsg.ApiVersionsRequest{})
	unencrypted.RequireClosed()
	m.Log.Await(t, "the TLS handshake failed")

	renewedCert, renewedKey := authority.Certify(t, "127.0.0.1", "renewed.example.com")
	require.NoError(t, os.Rename(renewedCert, cert))
	require.NoError(t, os.Rename(renewedKey, key))
	conn, err := tls.Dial("tcp", m.KafkaAddress(), config)
	require.NoError(t, err)
	require.Equal(t, []string{"renewed.example.com"}, conn.ConnectionState().PeerCertificates[0].DNSNames)

	_, err = conn.Write(kmsg.NewRequestFormatter().AppendRequest(nil, &kmsg.MetadataRequest{}, 1))
	require.NoError(t, err)
	_, err = conn.Read(make([]byte, 1))
	require.ErrorIs(t, err, io.EOF)
	require.NoError(t, conn.Close())
}

func TestKafkaSettingsAreValidated(t *testing.T) {
	t.Parallel()
	validate := func(change func(*node.Config)) error {
		config := node.DefaultConfig("test")
		config.AllowAnonymous = true
		config.DatabaseURL = "postgres://db.invalid/waggle"
		config.Kafka = node.KafkaConfig{Listen: ":9092", Start: kafka.Frontend(true, 0), NodeID: kafka.NodeID}
		change(&config)
		return config.Validate()
	}

	for _, address := range []string{"", "kafka.example.com:9092", "[2001:db8::1]:9092"} {
		require.NoError(t, validate(func(c *node.Config) { c.Kafka.Advertise = address }))
	}
	for _, address := range []string{"kafka", ":9092", "0.0.0.0:9092", "kafka:0", "kafka:65536", "a b:9092"} {
		require.ErrorContains(t, validate(func(c *node.Config) { c.Kafka.Advertise = address }), "--kafka-advertise")
	}
	require.ErrorContains(t, validate(func(c *node.Config) { c.Kafka.Listen = "9092" }), "--kafka-listen")

	header := func(c *node.Config) { c.Tenancy, c.TrustedProxy = true, true }
	require.ErrorContains(t, validate(header), "--jwt-tenant-claim")
	require.NoError(t, validate(func(c *node.Config) {
		header(c)
		c.JWTEnabled, c.JWT.Secret, c.JWT.TenantClaim = true, tokenSecret, "tenant"
	}))
}

func TestDevServesKafkaAlsoAfterARestart(t *testing.T) {
	t.Parallel()
	folder := t.TempDir()
	dev := startDev(t, folder, "--kafka", "--brokers", "1", "--respawn")
	first := readDev(t, folder).Brokers[0]
	require.NotEmpty(t, first.Kafka)
	dev.Log.Await(t, "kafka: "+first.Kafka)

	require.NoError(t, syscall.Kill(first.PID, syscall.SIGKILL))
	testkit.Eventually(t, "the broker is back", func() bool { return readDev(t, folder).Brokers[0].PID != first.PID })
	require.Equal(t, first.Kafka, readDev(t, folder).Brokers[0].Kafka)

	restarted := &testkit.Member{Name: first.Name, Environ: []string{"WAGGLE_KAFKA_LISTEN=" + first.Kafka}}
	awaitKafkaBrokers(t, restarted, restarted)
	stopDev(t, dev, folder)
}
