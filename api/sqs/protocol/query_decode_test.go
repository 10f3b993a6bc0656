package protocol

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func fromQuery(body string) (any, *Error) {
	request, refusal := decodeQuery("", "/", []byte(body))
	return request.Input, refusal
}

func TestEverySpellingOfListsAndMaps(t *testing.T) {
	t.Parallel()
	names := func(names ...string) any { return &GetQueueAttributes{AttributeNames: names} }
	one := map[string]string{"K": "V"}

	for query, want := range map[string]any{
		"GetQueueAttributes&AttributeName.1=A&AttributeName.2=B":                     names("A", "B"),
		"GetQueueAttributes&AttributeName.10=C&AttributeName.0=A&AttributeName.9=B":  names("A", "B", "C"),
		"GetQueueAttributes&AttributeName.999999999=A":                               names("A"),
		"GetQueueAttributes&AttributeName=A":                                         names("A"),
		"GetQueueAttributes&AttributeNames.1=A":                                      names("A"),
		"GetQueueAttributes&AttributeNames.member.2=B&AttributeNames.member.1=A":     names("A", "B"),
		"GetQueueAttributes&AttributeNames=&Version=2012-11-05&X-Amz-Signature=0&&x": names(),

		"CreateQueue&Attribute.1.Name=K&Attribute.1.Value=V":              &CreateQueue{Attributes: one},
		"CreateQueue&Attribute.Name=K&Attribute.Value=V":                  &CreateQueue{Attributes: one},
		"CreateQueue&Attributes.entry.1.key=K&Attributes.entry.1.value=V": &CreateQueue{Attributes: one},
		"CreateQueue&Tag.Key=K&Tag.Value=V":                               &CreateQueue{Tags: one},
		"CreateQueue&tags.1.Key=K&tags.1.Value=V&Attributes=":             &CreateQueue{Tags: one},
		"TagQueue&Tags.member.1.Key=K&Tags.member.1.Value=V":              &TagQueue{Tags: one},
		"TagQueue&Tag.1.Key=K":                                            &TagQueue{Tags: map[string]string{"K": ""}},

		"DeleteMessageBatch&Entries=":       &DeleteMessageBatch{},
		"DeleteMessageBatch&Entries.1.Id=a": &DeleteMessageBatch{Entries: []DeleteEntry{{ID: "a"}}},

		"ReceiveMessage&WaitTimeSeconds=10.0": &ReceiveMessage{WaitTimeSeconds: new(int64(10))},
		"ReceiveMessage&MessageSystemAttributeName.1=A&MessageAttributeName=B": &ReceiveMessage{
			MessageSystemAttributeNames: []string{"A"}, MessageAttributeNames: []string{"B"},
		},
		"SendMessage&MessageBody=a+b%20c%2B;d=e%0D": &SendMessage{Outgoing: Outgoing{MessageBody: "a b c+;d=e\r"}},
	} {
		input, refusal := fromQuery("Action=" + query)
		require.Nil(t, refusal, query)
		require.Equal(t, want, input, query)
	}
}

func TestThePathIsTheDefaultQueue(t *testing.T) {
	t.Parallel()
	request, refusal := decodeQuery("Action=PurgeQueue", "/0/path", []byte("Action=PurgeQueue"))
	require.Nil(t, refusal)
	require.Equal(t, Request{"PurgeQueue", &PurgeQueue{Target{"/0/path"}}}, request)

	request, refusal = decodeQuery("Action=PurgeQueue", "/0/path", []byte("QueueUrl=named"))
	require.Nil(t, refusal)
	require.Equal(t, &PurgeQueue{Target{"named"}}, request.Input)
}

func TestBadQueriesAreRefused(t *testing.T) {
	t.Parallel()
	for query, message := range map[string]string{
		"MessageBody=100%":                                    "must be URL-encoded",
		"%zz=1":                                               "not a parameter's name",
		"MessageBody=a&MessageBody=b":                         "different values",
		"MessageBody.1=a":                                     "a single value",
		"DelaySeconds=":                                       "must be an integer",
		"DelaySeconds=99999999999999999999":                   "must be an integer",
		"MessageAttribute.-1.Name=a":                          "index",
		"MessageAttribute.1234567890.Name=a":                  "index",
		"MessageAttribute.1.Value.DataType=String":            "needs a Name",
		"MessageAttribute.1.Name=a&MessageAttribute.2.Name=a": "more than once",
		"MessageAttribute.1.Name=a&MessageAttributes.Name=a":  "more than once",

		"MessageAttribute.Name=a&MessageAttribute.Value.BinaryValue=*": "must be base64",
		strings.Repeat("a", maxNameBytes+1) + "=1":                     "not a parameter's name",
		strings.Repeat("a.", maxNameParts) + "a=1":                     "not a parameter's name",
	} {
		input, refusal := fromQuery("Action=SendMessage&" + query)
		require.Nil(t, input, query)
		require.Contains(t, refusal.Message, message)
		require.Equal(t, 400, refusal.Code.Status)
	}
}

func FuzzDecodeQuery(f *testing.F) {
	f.Add("Action=CreateQueue", []byte("Attribute.Name=%ff&Tags.entry.member.0.key=%00"))
	for i, action := range Actions() {
		random := newRandom(uint64(i))
		f.Add("", []byte(queryOf(random, action, randomInput(random, action))))
	}

	f.Fuzz(func(t *testing.T, rawQuery string, body []byte) {
		request, refusal := decodeQuery(rawQuery, "/", body)
		checkOutcome(t, request, refusal)
	})
}
