package protocol

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"
	"github.com/stretchr/testify/require"
)

// transport replaces the network for an SDK client.
type transport func(*http.Request) (*http.Response, error)

func (t transport) Do(r *http.Request) (*http.Response, error) { return t(r) }

func sdkClient(do transport) *sdk.Client {
	return sdk.New(sdk.Options{
		Region: "us-east-1", BaseEndpoint: aws.String("http://127.0.0.1"), HTTPClient: do,
		Credentials: aws.AnonymousCredentials{}, Retryer: aws.NopRetryer{}, DisableMessageChecksumValidation: true,
	})
}

// fromSDK returns the decoded form of the request that the SDK sends for the input.
func fromSDK[In, Out any](
	t *testing.T, call func(*sdk.Client, context.Context, *In, ...func(*sdk.Options)) (*Out, error), in *In,
) any {
	t.Helper()
	var request Request
	captured := errors.New("captured")
	client := sdkClient(func(r *http.Request) (*http.Response, error) {
		body, err := io.ReadAll(r.Body)
		require.NoError(t, err)

		var refusal *Error
		request, refusal = EncodingOf(r).Decode(r, body)
		require.Nil(t, refusal)
		return nil, captured
	})

	_, err := call(client, t.Context(), in)
	require.ErrorIs(t, err, captured)
	return request.Input
}

func TestTheSDKsRequestsAreDecoded(t *testing.T) {
	t.Parallel()
	type c = sdk.Client
	queue, target := new("http://h/0/q"), Target{"http://h/0/q"}
	pairs := map[string]string{"a": "1", "b": ""}
	body := "<é>\r\n\"\\\u2028😀\ufffd"
	attributes := map[string]types.MessageAttributeValue{
		"s": {DataType: new("String"), StringValue: new("x"), StringListValues: []string{"l"}},
		"b": {DataType: new("Binary"), BinaryValue: []byte{0, 255}, BinaryListValues: [][]byte{{1}}},
	}
	trace := map[string]types.MessageSystemAttributeValue{"T": {DataType: new("String"), StringValue: new("t")}}
	outgoing := Outgoing{
		MessageBody: body, DelaySeconds: new(int64(3)), MessageDeduplicationID: "d", MessageGroupID: "g",
		MessageAttributes: map[string]AttributeValue{
			"s": {DataType: "String", StringValue: "x", StringListValues: []string{"l"}},
			"b": {DataType: "Binary", BinaryValue: []byte{0, 255}, BinaryListValues: [][]byte{{1}}},
		},
		MessageSystemAttributes: map[string]AttributeValue{"T": {DataType: "String", StringValue: "t"}},
	}
	page := Page{MaxResults: new(int64(5)), NextToken: "n"}

	cases := [][2]any{
		{&SendMessage{target, outgoing}, fromSDK(t, (*c).SendMessage, &sdk.SendMessageInput{
			QueueUrl: queue, MessageBody: &body, DelaySeconds: 3, MessageDeduplicationId: new("d"),
			MessageGroupId: new("g"), MessageAttributes: attributes, MessageSystemAttributes: trace,
		})},
		{
			&SendMessageBatch{target, []SendEntry{{"1", outgoing}}},
			fromSDK(t, (*c).SendMessageBatch, &sdk.SendMessageBatchInput{
				QueueUrl: queue, Entries: []types.SendMessageBatchRequestEntry{{
					Id: new("1"), MessageBody: &body, DelaySeconds: 3, MessageDeduplicationId: new("d"),
					MessageGroupId: new("g"), MessageAttributes: attributes, MessageSystemAttributes: trace,
				}},
			}),
		},
		{
			&ReceiveMessage{
				Target: target, MessageSystemAttributeNames: []string{"SenderId"},
				MessageAttributeNames: []string{"a.*"}, MaxNumberOfMessages: new(int64(10)),
				VisibilityTimeout: new(int64(7)), WaitTimeSeconds: new(int64(20)),
			},
			fromSDK(t, (*c).ReceiveMessage, &sdk.ReceiveMessageInput{
				QueueUrl: queue, MessageSystemAttributeNames: []types.MessageSystemAttributeName{"SenderId"},
				MessageAttributeNames: []string{"a.*"}, MaxNumberOfMessages: 10, VisibilityTimeout: 7,
				WaitTimeSeconds: 20, ReceiveRequestAttemptId: new("ignored"),
			}),
		},
		{
			&DeleteMessage{target, "h"},
			fromSDK(t, (*c).DeleteMessage, &sdk.DeleteMessageInput{QueueUrl: queue, ReceiptHandle: new("h")}),
		},
		{
			&DeleteMessageBatch{target, []DeleteEntry{{"1", "h"}}},
			fromSDK(t, (*c).DeleteMessageBatch, &sdk.DeleteMessageBatchInput{
				QueueUrl: queue,
				Entries:  []types.DeleteMessageBatchRequestEntry{{Id: new("1"), ReceiptHandle: new("h")}},
			}),
		},
		{
			&ChangeMessageVisibility{target, "h", new(int64(0))},
			fromSDK(t, (*c).ChangeMessageVisibility,
				&sdk.ChangeMessageVisibilityInput{QueueUrl: queue, ReceiptHandle: new("h")}),
		},
		{
			&ChangeMessageVisibilityBatch{target, []VisibilityEntry{{"1", "h", new(int64(9))}}},
			fromSDK(t, (*c).ChangeMessageVisibilityBatch, &sdk.ChangeMessageVisibilityBatchInput{
				QueueUrl: queue, Entries: []types.ChangeMessageVisibilityBatchRequestEntry{
					{Id: new("1"), ReceiptHandle: new("h"), VisibilityTimeout: 9},
				},
			}),
		},
		{
			&CreateQueue{"q", pairs, pairs},
			fromSDK(t, (*c).CreateQueue, &sdk.CreateQueueInput{QueueName: new("q"), Attributes: pairs, Tags: pairs}),
		},
		{&DeleteQueue{target}, fromSDK(t, (*c).DeleteQueue, &sdk.DeleteQueueInput{QueueUrl: queue})},
		{&PurgeQueue{target}, fromSDK(t, (*c).PurgeQueue, &sdk.PurgeQueueInput{QueueUrl: queue})},
		{&GetQueueURL{"q"}, fromSDK(t, (*c).GetQueueUrl, &sdk.GetQueueUrlInput{QueueName: new("q")})},
		{&ListQueues{page, "p"}, fromSDK(t, (*c).ListQueues,
			&sdk.ListQueuesInput{MaxResults: new(int32(5)), NextToken: new("n"), QueueNamePrefix: new("p")})},
		{&ListDeadLetterSourceQueues{target, page}, fromSDK(t, (*c).ListDeadLetterSourceQueues,
			&sdk.ListDeadLetterSourceQueuesInput{QueueUrl: queue, MaxResults: new(int32(5)), NextToken: new("n")})},
		{&GetQueueAttributes{target, []string{"All"}}, fromSDK(t, (*c).GetQueueAttributes,
			&sdk.GetQueueAttributesInput{QueueUrl: queue, AttributeNames: []types.QueueAttributeName{"All"}})},
		{&SetQueueAttributes{target, pairs}, fromSDK(t, (*c).SetQueueAttributes,
			&sdk.SetQueueAttributesInput{QueueUrl: queue, Attributes: pairs})},
		{&TagQueue{target, pairs}, fromSDK(t, (*c).TagQueue, &sdk.TagQueueInput{QueueUrl: queue, Tags: pairs})},
		{&UntagQueue{target, []string{"a"}}, fromSDK(t, (*c).UntagQueue,
			&sdk.UntagQueueInput{QueueUrl: queue, TagKeys: []string{"a"}})},
		{&ListQueueTags{target}, fromSDK(t, (*c).ListQueueTags, &sdk.ListQueueTagsInput{QueueUrl: queue})},
	}

	require.Len(t, cases, len(Actions()))
	for _, pair := range cases {
		require.Equal(t, pair[0], pair[1])
	}
}

func fromJSON(action, body string) (any, *Error) {
	request, refusal := decodeJSON(targetPrefix+action, "/", []byte(body))
	return request.Input, refusal
}

func TestJSONFromClientsWithoutStaticTypes(t *testing.T) {
	t.Parallel()
	request, refusal := decodeJSON("AmazonSQS.SendMessage", "/0/q", []byte(`{"Action":"SendMessage","x":[{"y":1}],
		"Message\u0042ody":"\/b","DelaySeconds":"5","MessageAttributes":[],"MessageGroupId":null}`))
	require.Nil(t, refusal)
	require.Equal(t, &SendMessage{Target{"/0/q"}, Outgoing{MessageBody: "/b", DelaySeconds: new(int64(5))}},
		request.Input)

	input, refusal := fromJSON("ListQueues", "")
	require.Nil(t, refusal)
	require.Equal(t, &ListQueues{}, input)
}

func TestInvalidTextStaysInvalid(t *testing.T) {
	t.Parallel()
	for _, text := range []string{
		"\xff", "a\xe2\x82", "\xed\xa0\x80", `\n` + "\xff", `\n` + "\xf0\x9f", `\ud800`, `\udc00 and more text`,
		`\ud800\u0041`, `\ud800\ud800\udc00`, `\ude00\ud83d`, `\ud800\\`,
	} {
		input, refusal := fromJSON("SendMessageBatch", `{"Entries":[{"MessageBody":"`+text+`",
			"MessageAttributes":{"a":{"StringValue":"`+text+`"}}},{"MessageBody":"\ud83d\ude00\ufffd"}]}`)
		require.Nil(t, refusal, text)

		entries := input.(*SendMessageBatch).Entries
		require.False(t, utf8.ValidString(entries[0].MessageBody), "%q", text)
		require.False(t, utf8.ValidString(entries[0].MessageAttributes["a"].StringValue), "%q", text)
		require.LessOrEqual(t, len(entries[0].MessageBody), len(text))
		require.Equal(t, "😀\ufffd", entries[1].MessageBody)

		input, refusal = fromQuery("Action=SendMessage&MessageBody=" + url.QueryEscape(text))
		require.Nil(t, refusal)
		require.Equal(t, text, input.(*SendMessage).MessageBody)
	}
}

func TestBadJSONIsRefusedWithItsPlace(t *testing.T) {
	t.Parallel()
	for body, message := range map[string]string{
		`[]`:                                  "the request must be an object",
		`{`:                                   "not valid JSON",
		`{"Entries":[`:                        "not valid JSON",
		`{"Entries":[{},]}`:                   "not valid JSON",
		`{} {}`:                               "text follows",
		`{"Entries":{}}`:                      `"/Entries" must be an array`,
		`{"Entries":[{},{"MessageBody":1}]}`:  `"/Entries/1/MessageBody" must be a string`,
		`{"Entries":[{"DelaySeconds":1.5}]}`:  "must be an integer",
		`{"Entries":[{"DelaySeconds":1e99}]}`: "must be an integer",

		`{"Entries":[{"MessageAttributes":[1]}]}`:                       "must be an object",
		`{"Entries":[{"MessageAttributes":{"a":{"BinaryValue":"*"}}}]}`: "must be base64",
		`{"Entries":[{"MessageAttributes":{"a":{},"\u0061":{}}}]}`:      "more than once",
		`{"x":` + strings.Repeat("[", 1<<20):                            "not valid JSON",
	} {
		input, refusal := fromJSON("SendMessageBatch", body)
		require.Nil(t, input)
		require.Equal(t, InvalidParameterValue, refusal.Code)
		require.Contains(t, refusal.Message, message)
		require.Less(t, len(refusal.Message), 500)
	}
}

func FuzzDecodeJSON(f *testing.F) {
	f.Add(uint8(0), []byte(`{"QueueUrl":"q","ReceiptHandle":"\ud800","VisibilityTimeout":"1"}`))
	for i, action := range Actions() {
		body, err := json.Marshal(randomInput(newRandom(uint64(i)), action))
		require.NoError(f, err)
		f.Add(uint8(i), body)
	}

	f.Fuzz(func(t *testing.T, index uint8, body []byte) {
		action := Actions()[int(index)%len(Actions())]
		request, refusal := decodeJSON(targetPrefix+action, "/", body)
		checkOutcome(t, request, refusal)
		if refusal == nil && len(body) > 0 {
			require.True(t, json.Valid(body))
		}
	})
}

// BenchmarkJSONBatch decodes a send of ten messages and encodes a receive of ten.
func BenchmarkJSONBatch(b *testing.B) {
	text := `{"order":12345,"note":"` + strings.Repeat("x", 200) + `"}`
	batch := SendMessageBatch{Target: Target{"http://127.0.0.1:9324/000000000000/orders"}}
	var entries []string
	var received Received
	for i := range 10 {
		entries = append(entries, fmt.Sprintf(`{"Id":"%d","MessageBody":%q}`, i, text))
		received.Messages = append(received.Messages, Message{
			MessageID: strings.Repeat("0", 36), ReceiptHandle: strings.Repeat("h", 100),
			MD5OfBody: strings.Repeat("0", 32), Body: text,
		})
	}
	body := fmt.Appendf(nil, `{"QueueUrl":%q,"Entries":[%s]}`, batch.QueueURL, strings.Join(entries, ","))

	b.Run("decode", func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			if _, refusal := decodeJSON("AmazonSQS.SendMessageBatch", "/", body); refusal != nil {
				b.Fatal(refusal)
			}
		}
	})
	b.Run("encode", func(b *testing.B) {
		b.ReportAllocs()
		var buffer bytes.Buffer
		for b.Loop() {
			buffer.Reset()
			if err := JSON.WriteOutput(&buffer, "ReceiveMessage", &received, "id"); err != nil {
				b.Fatal(err)
			}
		}
	})
}
