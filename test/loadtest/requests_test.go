package loadtest_test

import (
	"bufio"
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/api/kafka/kafkatest"
	"waggle/internal/testkit"
)

// caller is an API key with a queue of its own.
type caller struct {
	broker     *testkit.Member
	key, queue string
}

// request is encoded once, so that a flood takes little processor time from the broker.
type request struct {
	dial    func(*testing.B) net.Conn
	bytes   []byte
	receive func(*bufio.Reader) error
}

// connect returns a new connection, and a function that sends the request on it and reads the response.
func (r request) connect(b *testing.B) (net.Conn, func() error) {
	conn := r.dial(b)
	reader := bufio.NewReader(conn)
	return conn, func() error {
		if _, err := conn.Write(r.bytes); err != nil {
			return err
		}
		return r.receive(reader)
	}
}

func (r request) sendOnce(b *testing.B) {
	conn, send := r.connect(b)
	require.NoError(b, send())
	require.NoError(b, conn.Close())
}

func httpRequest(address, line, headers, body string) request {
	const format = "%s HTTP/1.1\r\nHost: %s\r\n%s\r\nContent-Length: %d\r\n\r\n%s"
	dial := func(b *testing.B) net.Conn {
		conn, err := net.Dial("tcp", address)
		require.NoError(b, err)
		return conn
	}
	return request{dial, fmt.Appendf(nil, format, line, address, headers, len(body), body), receiveHTTP}
}

func receiveHTTP(reader *bufio.Reader) error {
	response, err := http.ReadResponse(reader, nil)
	if err != nil {
		return err
	}
	if response.StatusCode >= http.StatusMultipleChoices {
		body, _ := io.ReadAll(response.Body)
		return fmt.Errorf("%s: %s", response.Status, body)
	}
	return response.Body.Close()
}

func (c caller) api(line, body string) request {
	return httpRequest(strings.TrimPrefix(c.broker.URL, "http://"), line, "Authorization: Bearer "+c.key, body)
}

func (c caller) push() request { return c.pushOf(1) }

// largePush has about 130 KB.
func (c caller) largePush() request { return c.pushOf(500) }

func (c caller) pushOf(count int) request {
	items := make([]string, count)
	for i := range items {
		items[i] = fmt.Sprintf(`{"queue":%q,"payload":%q}`, c.queue, strings.Repeat(rand.Text(), 9))
	}
	return c.api("POST /api/v1/push", `{"items":[`+strings.Join(items, ",")+`]}`)
}

func (c caller) pop() request {
	return c.api("GET /api/v1/pop/queue/"+c.queue+"?batch=1&autoAck=true", "")
}

func (c caller) transaction() request {
	return c.api("POST /api/v1/transaction", `{"operations":[{"type":"push","queue":"`+c.queue+`","payload":1}]}`)
}

func (c caller) kv() request {
	return c.api("PUT /api/v1/kv/load/"+c.queue, `{"value":1,"ttlSeconds":60}`)
}

func (c caller) read() request { return c.api("GET /api/v1/resources/queues/"+c.queue, "") }

func (c caller) sqs(action, body string) request {
	headers := "Content-Type: application/x-amz-json-1.0\r\nX-Amz-Target: AmazonSQS." + action +
		"\r\nX-Amz-Security-Token: " + c.key
	return httpRequest(c.broker.SQSAddress(), "POST /", headers, body)
}

func (c caller) sqsSend() request {
	url := c.broker.SQSURL() + "/000000000000/" + c.queue + "-sqs"
	return c.sqs("SendMessage", `{"QueueUrl":"`+url+`","MessageBody":"1"}`)
}

func dialKafka(t testing.TB, address, key string) *kafkatest.Conn {
	conn := kafkatest.Dial(t, address)
	kafkatest.Do[*kmsg.SASLHandshakeResponse](conn, &kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "PLAIN"})
	login := &kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte("\x00token\x00" + key)}
	require.Zero(t, kafkatest.Do[*kmsg.SASLAuthenticateResponse](conn, login).ErrorCode)
	return conn
}

const produceVersion = 7

func (c caller) produce() request {
	produce := kafkatest.Produce(c.queue+"-kafka", 0, kafkatest.Encode(kafkatest.Batch(kafkatest.Values("1")...)))
	produce.Version = produceVersion
	dial := func(b *testing.B) net.Conn { return dialKafka(b, c.broker.KafkaAddress(), c.key) }
	return request{dial, kmsg.NewRequestFormatter().AppendRequest(nil, produce, 1), receiveProduce}
}

func receiveProduce(reader *bufio.Reader) error {
	var header struct{ Size, Correlation uint32 }
	if err := binary.Read(reader, binary.BigEndian, &header); err != nil {
		return err
	}
	body := make([]byte, header.Size-4)
	if _, err := io.ReadFull(reader, body); err != nil {
		return err
	}
	response := kmsg.ProduceResponse{Version: produceVersion}
	if err := response.ReadFrom(body); err != nil {
		return err
	}
	return kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode)
}

// prepare creates the caller's queues, and a backlog for its pops.
func (c caller) prepare(b *testing.B) {
	for range 60 {
		c.largePush().sendOnce(b)
	}
	c.sqs("CreateQueue", `{"QueueName":"`+c.queue+`-sqs"}`).sendOnce(b)
	createTopic(b, dialKafka(b, c.broker.KafkaAddress(), c.key), c.queue+"-kafka")
}

func createTopic(t testing.TB, conn *kafkatest.Conn, name string) {
	topics := []kmsg.CreateTopicsRequestTopic{{Topic: name, NumPartitions: 1, ReplicationFactor: 1}}
	create := &kmsg.CreateTopicsRequest{Version: 4, TimeoutMillis: 10_000, Topics: topics}
	require.Zero(t, kafkatest.Do[*kmsg.CreateTopicsResponse](conn, create).Topics[0].ErrorCode)
}
