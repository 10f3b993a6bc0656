package e2e_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"waggle/client"
	"waggle/internal/testkit"
)

const crossingTrace = "Root=1-5759e988-bd862e3fe1be46a994272793"

func TestMessagesCrossBetweenSQSAndOtherProtocols(t *testing.T) {
	t.Parallel()
	c := crossingStart(t)

	for name, test := range map[string]func(*testing.T, *crossingCluster){
		"bodies from SQS":             crossingBodiesFromSQS,
		"attributes from SQS":         crossingAttributesFromSQS,
		"a FIFO group is a key":       crossingFIFOGroups,
		"values into SQS":             crossingValuesIntoSQS,
		"keys and headers into SQS":   crossingHeadersIntoSQS,
		"the largest SQS attributes":  crossingLargestAttributes,
		"a redriven message's source": crossingRedrive,
		"Kafka transactions":          crossingTransactions,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, c)
		})
	}
}

func crossingTransactions(t *testing.T, c *crossingCluster) {
	const queue = "crossing-transactions"
	url := c.createQueue(t, queue)
	ctx := crossingContext(t)
	begin := func(value string) *kgo.Client {
		producer := c.kafka(t, kgo.TransactionalID(value), kgo.RecordPartitioner(kgo.ManualPartitioner()))
		require.NoError(t, producer.BeginTransaction())
		require.NoError(t, producer.ProduceSync(ctx, &kgo.Record{Topic: queue, Value: []byte(value)}).FirstErr())
		return producer
	}
	commit := func(producer *kgo.Client, want string) {
		require.NoError(t, producer.EndTransaction(ctx, kgo.TryCommit))
		overSQS, overHTTP := c.receiveInOrder(t, url, 1), c.popInOrder(t, queue, 1)
		require.Len(t, overSQS, 1)
		require.Len(t, overHTTP, 1)
		require.Equal(t, want, aws.ToString(overSQS[0].Body))
		require.Equal(t, want, string(overHTTP[0].Bytes()))
	}

	slow := begin("slow")
	require.NoError(t, begin("aborted").EndTransaction(ctx, kgo.TryAbort))
	commit(begin("quick"), "quick")
	commit(slow, "slow")
}

func crossingBodiesFromSQS(t *testing.T, c *crossingCluster) {
	cases := []struct {
		body, data string
		encoding   client.Encoding
	}{
		{`{"b": 1.0, "a":"<\u00e9>"}`, `{"b": 1.0, "a":"<\u00e9>"}`, ""},
		{`"quoted"`, `"quoted"`, ""},
		{"plain é\r\n", `"plain é\r\n"`, client.EncodingText},
		{" {}", `" {}"`, client.EncodingText},
		{"null", `"null"`, client.EncodingText},
		{"a\x7fb", `{"base64":"YX9i"}`, client.EncodingBase64},
	}
	url := c.createQueue(t, "crossing-bodies")
	ids := make([]string, len(cases))
	for i, want := range cases {
		ids[i] = c.send(t, &sdk.SendMessageInput{QueueUrl: url, MessageBody: &want.body})
	}

	overHTTP := c.pop(t, "crossing-bodies", len(cases))
	overSQS := c.receive(t, url, len(cases))
	var bodies, overKafka []string
	for i, want := range cases {
		bodies = append(bodies, want.body)
		require.Equal(t, want.body, aws.ToString(overSQS[ids[i]].Body))

		m := overHTTP[ids[i]]
		require.Equal(t, want.data, string(m.Data))
		require.Equal(t, want.body, string(m.Bytes()))
		if want.encoding == "" {
			require.Nil(t, m.Wire)
		} else {
			require.Equal(t, &client.Wire{Encoding: want.encoding}, m.Wire)
		}
	}

	for _, record := range c.consume(t, "crossing-bodies", len(cases)) {
		overKafka = append(overKafka, string(record.Value))
		require.Nil(t, record.Key)
		require.Empty(t, record.Headers)
	}
	require.ElementsMatch(t, bodies, overKafka)
}

func crossingAttributesFromSQS(t *testing.T, c *crossingCluster) {
	url := c.createQueue(t, "crossing-typed")
	attributes := map[string]types.MessageAttributeValue{
		"count": {DataType: new("Number.int"), StringValue: new("7")},
		"image": {DataType: new("Binary.gif"), BinaryValue: []byte{0xff, 0}},
		"tëxt":  {DataType: new("String"), StringValue: new("é\n<")},
	}
	id := c.send(t, &sdk.SendMessageInput{
		QueueUrl: url, MessageBody: new("text"), MessageAttributes: attributes,
		MessageSystemAttributes: map[string]types.MessageSystemAttributeValue{
			"AWSTraceHeader": {DataType: new("String"), StringValue: new(crossingTrace)},
		},
	})

	m := c.pop(t, "crossing-typed", 1)[id]
	require.Equal(t, map[string]string{"count": "7", "tëxt": "é\n<"}, m.Headers)
	require.Equal(t, &client.WireAttributes{
		Message: []client.WireAttribute{
			{Name: "count", Type: "Number.int", Value: []byte("7")},
			{Name: "image", Type: "Binary.gif", Value: []byte{0xff, 0}},
			{Name: "tëxt", Type: "String", Value: []byte("é\n<")},
		},
		TraceHeader: crossingTrace,
	}, m.Wire.Attributes)

	headers := []kgo.RecordHeader{{Key: "count", Value: []byte("7")}, {Key: "tëxt", Value: []byte("é\n<")}}
	require.Equal(t, headers, c.consume(t, "crossing-typed", 1)[0].Headers)

	copyURL := c.createQueue(t, "crossing-typed-copy")
	copyID := c.push(t, m.Item("crossing-typed-copy"))
	copied := c.receive(t, copyURL, 1)[copyID]
	require.Equal(t, "text", aws.ToString(copied.Body))
	require.Equal(t, attributes, copied.MessageAttributes)
	require.Equal(t, crossingTrace, copied.Attributes["AWSTraceHeader"])
}

func crossingLargestAttributes(t *testing.T, c *crossingCluster) {
	const body, name, dataType = "1", "large", "String"
	value := strings.Repeat("x", 1<<20-len(body+name+dataType))
	attributes := map[string]types.MessageAttributeValue{name: {DataType: new(dataType), StringValue: &value}}

	url := c.createQueue(t, "crossing-large")
	id := c.send(t, &sdk.SendMessageInput{QueueUrl: url, MessageBody: new(body), MessageAttributes: attributes})
	m := c.pop(t, "crossing-large", 1)[id]
	require.Empty(t, m.Headers, "the value is beyond the limits of HTTP headers")

	copyID := c.push(t, m.Item("crossing-large"))
	copied := c.receive(t, url, 2)[copyID]
	require.True(t, value == aws.ToString(copied.MessageAttributes[name].StringValue), "the value has changed")
}

func crossingRedrive(t *testing.T, c *crossingCluster) {
	c.createQueue(t, "crossing-dead")
	policy := `{"deadLetterTargetArn":"arn:aws:sqs:us-east-1:000000000000:crossing-dead","maxReceiveCount":1}`
	url := c.createQueue(t, "crossing-failing", "RedrivePolicy", policy, "VisibilityTimeout", "0")
	id := c.push(t, client.Item{Queue: "crossing-failing", Payload: []byte("1"), Headers: map[string]string{"h": "v"}})
	c.receive(t, url, 1)

	var moved *client.PopAnswer
	testkit.Eventually(t, "a receive moves the message", func() bool {
		_, err := c.sqs.ReceiveMessage(t.Context(), &sdk.ReceiveMessageInput{QueueUrl: url})
		require.NoError(t, err)

		moved, err = c.http.Pop(t.Context(), client.PopRequest{Queue: "crossing-dead", Group: "http", Mode: "all"})
		require.NoError(t, err)
		return moved != nil && len(moved.Messages) > 0
	})

	m := moved.Messages[0]
	require.Equal(t, id, m.ID)
	require.Equal(t, map[string]string{"h": "v"}, m.Headers)
	require.Equal(t, &client.WireAttributes{DeadLetterSource: "crossing-failing"}, m.Wire.Attributes)
	require.NotNil(t, m.Wire.Timestamp)
}

// crossingFIFOGroups sends to each group over SQS, then HTTP, then Kafka. All three must choose one partition.
func crossingFIFOGroups(t *testing.T, c *crossingCluster) {
	const queue, groups = "crossing-ordered.fifo", 6
	url := c.createQueue(t, queue, "FifoQueue", "true", "ContentBasedDeduplication", "true")
	producer := c.kafka(t)

	want := map[string][]string{}
	for i := range groups {
		group := fmt.Sprint("customer-", i)
		bodies := []string{fmt.Sprint(i, 1), strconv.Itoa(i), fmt.Sprint(i, 3)}
		want[group] = bodies

		c.send(t, &sdk.SendMessageInput{QueueUrl: url, MessageGroupId: &group, MessageBody: &bodies[0]})
		c.push(t, client.Item{Queue: queue, Key: group, Payload: json.RawMessage(bodies[1])})
		crossingProduce(t, producer, &kgo.Record{Topic: queue, Key: []byte(group), Value: []byte(bodies[2])})
	}

	overKafka, overHTTP, overSQS := map[string][]string{}, map[string][]string{}, map[string][]string{}
	partitions := map[string]string{}
	for _, r := range c.consume(t, queue, 3*groups) {
		overKafka[string(r.Key)] = append(overKafka[string(r.Key)], string(r.Value))
		partitions[string(r.Key)] = fmt.Sprint(r.Partition)
	}
	for _, m := range c.popInOrder(t, queue, 3*groups) {
		overHTTP[m.Key] = append(overHTTP[m.Key], string(m.Bytes()))
		require.Equal(t, partitions[m.Key], m.Partition, m.Key)
	}
	for _, m := range c.receiveInOrder(t, url, 3*groups) {
		group := m.Attributes["MessageGroupId"]
		overSQS[group] = append(overSQS[group], aws.ToString(m.Body))
	}

	require.Equal(t, want, overKafka)
	require.Equal(t, want, overHTTP)
	require.Equal(t, want, overSQS)
}

func crossingValuesIntoSQS(t *testing.T, c *crossingCluster) {
	const queue = "crossing-values"
	cases := map[string]struct {
		value    []byte
		encoding client.Encoding
		body     string
	}{
		"json":        {[]byte(`{"a": "é"}`), "", `{"a": "é"}`},
		"json-string": {[]byte(`"a\n"`), "", `"a\n"`},
		"json-ffff":   {[]byte("[\"\uffff\"]"), "", `["\uffff"]`},
		"text":        {[]byte("a <b>\r\n"), client.EncodingText, "a <b>\r\n"},
		"text-null":   {[]byte("null"), client.EncodingText, "null"},
		"text-ffff":   {[]byte("a\uffff\ufffe"), client.EncodingText, `"a\uffff\ufffe"`},
		"empty":       {[]byte{}, client.EncodingText, `""`},
		"binary":      {[]byte{0xff, 0}, client.EncodingBase64, `{"base64":"/wA="}`},
		"control":     {[]byte("a\x01"), client.EncodingBase64, `{"base64":"YQE="}`},
		"null":        {nil, client.EncodingNull, "null"},
	}
	url := c.createQueue(t, queue)
	producer := c.kafka(t)

	want := map[string]string{}
	for name, sent := range cases {
		item := client.Item{Queue: queue, Key: "http-" + name, Payload: sent.value}
		if sent.encoding != "" {
			item.Payload, item.Bytes, item.Wire = nil, sent.value, &client.Wire{Encoding: sent.encoding}
		}
		c.push(t, item)
		crossingProduce(t, producer, &kgo.Record{Topic: queue, Key: []byte("kafka-" + name), Value: sent.value})
		want["http-"+name], want["kafka-"+name] = sent.body, sent.body
	}

	got := map[string]string{}
	for _, m := range c.receive(t, url, len(want)) {
		got[m.Attributes["MessageGroupId"]] = aws.ToString(m.Body)
		require.Empty(t, m.MessageAttributes)
		require.Nil(t, m.MD5OfMessageAttributes)
	}
	require.Equal(t, want, got)
}

func crossingHeadersIntoSQS(t *testing.T, c *crossingCluster) {
	const queue = "crossing-headers"
	forbidden := []kgo.RecordHeader{
		{Key: "AWS.reserved", Value: []byte("v")},
		{Key: "with space", Value: []byte("v")},
		{Key: "two..dots", Value: []byte("v")},
		{Key: strings.Repeat("n", 257), Value: []byte("v")},
		{Key: "", Value: []byte("v")},
		{Key: "empty", Value: []byte{}},
		{Key: "null"},
		{Key: "binary", Value: []byte{0xff}},
		{Key: "control", Value: []byte{1}},
		{Key: "ffff", Value: []byte("\uffff")},
	}

	oversized := kgo.RecordHeader{Key: "oversized", Value: []byte(strings.Repeat("v", 16<<10))}

	// The names descend, so that the first ten differ from the ten lowest. HTTP shows only the last 64.
	headers := append(slices.Clone(forbidden), oversized)
	want := map[string]types.MessageAttributeValue{}
	for i := range 70 {
		name := fmt.Sprint("hé", 99-i)
		headers = append(headers, kgo.RecordHeader{Key: name, Value: []byte("é")})
		if i == 0 {
			headers = append(headers, kgo.RecordHeader{Key: name, Value: []byte("repeated")})
		}
		if i < 10 {
			want[name] = types.MessageAttributeValue{DataType: new("String"), StringValue: new("é")}
		}
	}

	url := c.createQueue(t, queue)
	producer := c.kafka(t)
	sentAt := time.UnixMilli(1_700_000_000_000)
	for _, count := range []int{len(forbidden) + 14, len(headers)} {
		wire := &client.Wire{Key: []byte{0xff, 0}, Timestamp: new(sentAt.UnixMilli())}
		for _, header := range headers[:count] {
			wire.Headers = append(wire.Headers, client.WireHeader{Name: []byte(header.Key), Value: header.Value})
		}

		value := []byte(strconv.Itoa(count))
		c.push(t, client.Item{Queue: queue, Payload: value, Wire: wire})
		crossingProduce(t, producer,
			&kgo.Record{Topic: queue, Key: wire.Key, Value: value, Headers: headers[:count], Timestamp: sentAt})
	}

	for _, m := range c.receive(t, url, 4) {
		require.Equal(t, want, m.MessageAttributes, "of %s headers", *m.Body)
		require.Equal(t, "/wA=", m.Attributes["MessageGroupId"])
		require.Equal(t, "1700000000000", m.Attributes["SentTimestamp"])
	}
}
