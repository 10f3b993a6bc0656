package action_test

import (
	"encoding/xml"
	"net/http"
	"net/url"
	"strings"
	"testing"

	sdk "github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"
	smithyhttp "github.com/aws/smithy-go/transport/http"
	"github.com/stretchr/testify/require"
)

const (
	requestTrace = "Root=1-3152b799-8954dae64eda91bc9a23a7e8;Parent=7fa8c0f79203be72;Sampled=1"
	ownTrace     = "Root=1-5759e988-bd862e3fe1be46a994272793"
)

func withTraceHeader(value string) func(*sdk.Options) {
	return sdk.WithAPIOptions(smithyhttp.SetHeaderValue("X-Amzn-Trace-Id", value))
}

// traceHeaders receives a queue's messages, and returns the AWSTraceHeader of each by its body.
func (r *queueRig) traceHeaders(queue string) textMap {
	r.t.Helper()
	got, err := r.reader.ReceiveMessage(r.t.Context(), &sdk.ReceiveMessageInput{
		QueueUrl: r.url(queue), MaxNumberOfMessages: 10,
		MessageSystemAttributeNames: []types.MessageSystemAttributeName{"AWSTraceHeader"},
	})
	require.NoError(r.t, err)

	headers := textMap{}
	for _, m := range got.Messages {
		headers[*m.Body] = m.Attributes["AWSTraceHeader"]
	}
	return headers
}

func TestTheTraceHeaderOfARequestGoesToItsMessages(t *testing.T) {
	t.Parallel()
	r := newQueueRig(t)
	own := map[string]types.MessageSystemAttributeValue{
		"AWSTraceHeader": {DataType: new("String"), StringValue: new(ownTrace)},
	}

	r.create("q")
	require.NoError(t, r.tryCreate("q.fifo", textMap{"FifoQueue": "true", "ContentBasedDeduplication": "true"}))
	for _, queue := range []string{"q", "q.fifo"} {
		input := &sdk.SendMessageInput{QueueUrl: r.url(queue), MessageGroupId: new("g"), MessageBody: new("single")}
		sent, err := r.writer.SendMessage(t.Context(), input, withTraceHeader(requestTrace))
		require.NoError(t, err)
		require.Nil(t, sent.MD5OfMessageSystemAttributes, "the digest covers only what the client has sent")

		input.MessageBody = new("single with its own")
		input.MessageSystemAttributes = own
		sent, err = r.writer.SendMessage(t.Context(), input, withTraceHeader(requestTrace))
		require.NoError(t, err)
		require.NotNil(t, sent.MD5OfMessageSystemAttributes)

		entries := []types.SendMessageBatchRequestEntry{
			{Id: new("1"), MessageGroupId: new("g"), MessageBody: new("first")},
			{Id: new("2"), MessageGroupId: new("g"), MessageBody: new("with its own"), MessageSystemAttributes: own},
			{Id: new("3"), MessageGroupId: new("g"), MessageBody: new("last")},
		}
		batchInput := &sdk.SendMessageBatchInput{QueueUrl: r.url(queue), Entries: entries}
		batch, err := r.writer.SendMessageBatch(t.Context(), batchInput, withTraceHeader(requestTrace))
		require.NoError(t, err)
		require.Nil(t, batch.Successful[0].MD5OfMessageSystemAttributes)
		require.Equal(t, sent.MD5OfMessageSystemAttributes, batch.Successful[1].MD5OfMessageSystemAttributes)

		want := textMap{
			"single": requestTrace, "single with its own": ownTrace,
			"first": requestTrace, "with its own": ownTrace, "last": requestTrace,
		}
		require.Equal(t, want, r.traceHeaders(queue), queue)
	}
}

func TestTheTraceHeaderOfAQueryRequest(t *testing.T) {
	t.Parallel()
	r := newQueueRig(t)
	r.create("q")

	const entry = "SendMessageBatchRequestEntry.1."
	for _, form := range []url.Values{
		{"Action": {"SendMessage"}, "MessageBody": {"single"}},
		{"Action": {"SendMessageBatch"}, entry + "Id": {"1"}, entry + "MessageBody": {"entry"}},
	} {
		body := strings.NewReader(form.Encode())
		request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, *r.url("q"), body)
		require.NoError(t, err)
		request.Close = true
		request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		request.Header.Set("X-Amzn-Trace-Id", requestTrace)

		response, err := http.DefaultClient.Do(request)
		require.NoError(t, err)
		var parsed queryResponse
		require.NoError(t, xml.NewDecoder(response.Body).Decode(&parsed))
		require.NoError(t, response.Body.Close())
		require.Empty(t, parsed.Code)
	}

	require.Equal(t, textMap{"single": requestTrace, "entry": requestTrace}, r.traceHeaders("q"))
}

func TestATraceHeaderThatCannotBeStoredIsIgnored(t *testing.T) {
	t.Parallel()
	r := newQueueRig(t)
	r.create("q")

	longest := strings.Repeat("a", 4096)
	for body, header := range (textMap{"longest": longest, "too long": longest + "a", "not UTF-8": "Root=\xff"}) {
		input := &sdk.SendMessageInput{QueueUrl: r.url("q"), MessageBody: &body}
		_, err := r.writer.SendMessage(t.Context(), input, withTraceHeader(header))
		require.NoError(t, err, body)
	}

	require.Equal(t, textMap{"longest": longest, "too long": "", "not UTF-8": ""}, r.traceHeaders("q"))
}

func TestATraceHeaderDoesNotCountTowardsTheSizeOfAMessage(t *testing.T) {
	t.Parallel()
	r := newQueueRig(t)
	r.create("q")

	const name, dataType = "a", "String"
	value := strings.Repeat("v", 1<<20-len("1"+name+dataType))
	for _, delay := range []int32{0, 900} {
		input := &sdk.SendMessageInput{
			QueueUrl: r.url("q"), MessageBody: new("1"), DelaySeconds: delay,
			MessageAttributes: map[string]types.MessageAttributeValue{
				name: {DataType: new(dataType), StringValue: &value},
			},
		}
		_, err := r.writer.SendMessage(t.Context(), input, withTraceHeader(strings.Repeat("a", 4096)))
		require.NoError(t, err, "with a delay of %d", delay)
	}
}
