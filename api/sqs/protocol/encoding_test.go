package protocol

import (
	"bytes"
	"encoding/xml"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	sdk "github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"
	"github.com/stretchr/testify/require"
)

func encoded(t *testing.T, encoding Encoding, action string, output any) string {
	t.Helper()
	var buffer bytes.Buffer
	require.NoError(t, encoding.WriteOutput(&buffer, action, output, "id"))
	return buffer.String()
}

func TestOutputsHaveTheServicesNames(t *testing.T) {
	t.Parallel()
	failed := []FailedEntry{{"f", true, "C", "m"}}
	const (
		failedJSON = `[{"Id":"f","SenderFault":true,"Code":"C","Message":"m"}]`
		failedXML  = `<BatchResultErrorEntry><Id>f</Id><SenderFault>true</SenderFault><Code>C</Code>
			<Message>m</Message></BatchResultErrorEntry>`
	)

	for _, c := range []struct {
		action    string
		output    any
		json, xml string
	}{
		{
			"SendMessage", &Sent{"i", "b", "a", "s", "1"},
			`{"MessageId":"i","MD5OfMessageBody":"b","MD5OfMessageAttributes":"a","MD5OfMessageSystemAttributes":"s",
			"SequenceNumber":"1"}`,
			`<MessageId>i</MessageId><MD5OfMessageBody>b</MD5OfMessageBody>
			<MD5OfMessageAttributes>a</MD5OfMessageAttributes>
			<MD5OfMessageSystemAttributes>s</MD5OfMessageSystemAttributes><SequenceNumber>1</SequenceNumber>`,
		},
		{
			"SendMessageBatch", &SentBatch{[]SentEntry{{"1", Sent{MessageID: "i", MD5OfMessageBody: "b"}}}, failed},
			`{"Successful":[{"Id":"1","MessageId":"i","MD5OfMessageBody":"b"}],"Failed":` + failedJSON + `}`,
			`<SendMessageBatchResultEntry><Id>1</Id><MessageId>i</MessageId><MD5OfMessageBody>b</MD5OfMessageBody>
			</SendMessageBatchResultEntry>` + failedXML,
		},
		{
			"DeleteMessageBatch", &ChangedBatch{Successful: []ChangedEntry{{"1"}}},
			`{"Successful":[{"Id":"1"}],"Failed":[]}`,
			`<DeleteMessageBatchResultEntry><Id>1</Id></DeleteMessageBatchResultEntry>`,
		},
		{
			"ChangeMessageVisibilityBatch", &ChangedBatch{Failed: failed},
			`{"Successful":[],"Failed":` + failedJSON + `}`, failedXML,
		},
		{"ReceiveMessage", &Received{}, `{}`, ``},
		{
			"ReceiveMessage", &Received{[]Message{{
				"i", "h", "d", "<\r>", map[string]string{"K": "V"}, "a", map[string]AttributeValue{
					"b": {DataType: "Binary", BinaryValue: []byte{255}}, "s": {DataType: "String", StringValue: "x"},
				},
			}}},
			`{"Messages":[{"MessageId":"i","ReceiptHandle":"h","MD5OfBody":"d","Body":"<\r>","Attributes":{"K":"V"},
			"MD5OfMessageAttributes":"a","MessageAttributes":{"b":{"DataType":"Binary","BinaryValue":"/w=="},
			"s":{"DataType":"String","StringValue":"x"}}}]}`,
			`<Message><MessageId>i</MessageId><ReceiptHandle>h</ReceiptHandle><MD5OfBody>d</MD5OfBody>
			<Body>&lt;&#xD;&gt;</Body><Attribute><Name>K</Name><Value>V</Value></Attribute>
			<MD5OfMessageAttributes>a</MD5OfMessageAttributes><MessageAttribute><Name>b</Name><Value>
			<BinaryValue>/w==</BinaryValue><DataType>Binary</DataType></Value></MessageAttribute>
			<MessageAttribute><Name>s</Name><Value><StringValue>x</StringValue><DataType>String</DataType></Value>
			</MessageAttribute></Message>`,
		},
		{"CreateQueue", &QueueURL{"u"}, `{"QueueUrl":"u"}`, `<QueueUrl>u</QueueUrl>`},
		{
			"ListQueues", &QueueList{[]string{"u", "v"}, "n"}, `{"QueueUrls":["u","v"],"NextToken":"n"}`,
			`<QueueUrl>u</QueueUrl><QueueUrl>v</QueueUrl><NextToken>n</NextToken>`,
		},
		{"ListQueues", &QueueList{}, `{}`, ``},
		{"ListDeadLetterSourceQueues", &SourceList{}, `{"queueUrls":[]}`, ``},
		{
			"GetQueueAttributes", &QueueAttributes{map[string]string{"K": "V"}}, `{"Attributes":{"K":"V"}}`,
			`<Attribute><Name>K</Name><Value>V</Value></Attribute>`,
		},
		{
			"ListQueueTags", &QueueTags{map[string]string{"K": ""}}, `{"Tags":{"K":""}}`,
			`<Tag><Key>K</Key><Value></Value></Tag>`,
		},
	} {
		require.JSONEq(t, c.json, encoded(t, JSON, c.action, c.output))
		result := "<" + c.action + "Result>" + strings.Join(strings.Fields(c.xml), "") + "</" + c.action + "Result>"
		require.Contains(t, encoded(t, Query, c.action, c.output), result)
	}

	require.Equal(t, `{}`, encoded(t, JSON, "DeleteMessage", &Empty{}))
	require.Equal(t, `<?xml version="1.0" encoding="UTF-8"?>`+
		`<DeleteMessageResponse xmlns="http://queue.amazonaws.com/doc/2012-11-05/">`+
		`<ResponseMetadata><RequestId>id</RequestId></ResponseMetadata></DeleteMessageResponse>`,
		encoded(t, Query, "DeleteMessage", &Empty{}))
}

func TestTextSurvivesXML(t *testing.T) {
	t.Parallel()
	for seed := range uint64(500) {
		random := newRandom(seed)
		body, value := randomText(random), randomText(random)
		document := encoded(t, Query, "ReceiveMessage", &Received{[]Message{{
			Body: body, MessageAttributes: map[string]AttributeValue{"a": {StringValue: value}},
		}}})

		var parsed struct {
			Body  string `xml:"ReceiveMessageResult>Message>Body"`
			Value string `xml:"ReceiveMessageResult>Message>MessageAttribute>Value>StringValue"`
		}
		require.NoError(t, xml.Unmarshal([]byte(document), &parsed), "seed %d", seed)
		require.Equal(t, body, parsed.Body, "seed %d", seed)
		require.Equal(t, value, parsed.Value, "seed %d", seed)
	}
}

func TestXMLErrorsHoldNoForbiddenCharacters(t *testing.T) {
	t.Parallel()
	var buffer bytes.Buffer
	Query.WriteError(&buffer, QueueDoesNotExist.Errorf("</Error>\x00\x1b\xff\ufffe\uffff."), "id")

	var parsed struct {
		XMLName   xml.Name `xml:"ErrorResponse"`
		Error     struct{ Type, Code, Message string }
		RequestID string `xml:"RequestId"`
	}
	require.NoError(t, xml.Unmarshal(buffer.Bytes(), &parsed))
	require.Equal(t, "Sender", parsed.Error.Type)
	require.Equal(t, "AWS.SimpleQueueService.NonExistentQueue", parsed.Error.Code)
	require.Equal(t, "</Error>"+strings.Repeat("\ufffd", 5)+".", parsed.Error.Message)
	require.Equal(t, "id", parsed.RequestID)
}

func TestTheSDKRecognizesErrors(t *testing.T) {
	t.Parallel()
	for code, typed := range map[Code]any{
		BatchEntryIDsNotDistinct:     new(*types.BatchEntryIdsNotDistinct),
		BatchRequestTooLong:          new(*types.BatchRequestTooLong),
		EmptyBatchRequest:            new(*types.EmptyBatchRequest),
		InvalidAttributeName:         new(*types.InvalidAttributeName),
		InvalidAttributeValue:        new(*types.InvalidAttributeValue),
		InvalidBatchEntryID:          new(*types.InvalidBatchEntryId),
		InvalidMessageContents:       new(*types.InvalidMessageContents),
		MessageNotInflight:           new(*types.MessageNotInflight),
		OverLimit:                    new(*types.OverLimit),
		QueueDoesNotExist:            new(*types.QueueDoesNotExist),
		QueueNameExists:              new(*types.QueueNameExists),
		ReceiptHandleIsInvalid:       new(*types.ReceiptHandleIsInvalid),
		TooManyEntriesInBatchRequest: new(*types.TooManyEntriesInBatchRequest),
		UnsupportedOperation:         new(*types.UnsupportedOperation),
		ServiceUnavailable:           new(error),
	} {
		client := sdkClient(func(*http.Request) (*http.Response, error) {
			refusal, response := code.Errorf("why \xff"), httptest.NewRecorder()
			JSON.SetHeaders(response.Header(), refusal, "the-id")
			response.WriteHeader(code.Status)
			JSON.WriteError(response.Body, refusal, "the-id")
			return response.Result(), nil
		})

		_, err := client.ListQueues(t.Context(), &sdk.ListQueuesInput{})
		require.ErrorAs(t, err, typed)
		require.ErrorContains(t, err, "RequestID: the-id")
		require.ErrorContains(t, err, " "+code.Legacy+": ")
		if code != MessageNotInflight { // its model has no message
			require.ErrorContains(t, err, "why \ufffd")
		}
	}
}
