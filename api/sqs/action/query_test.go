package action_test

import (
	"encoding/xml"
	"net/http"
	"net/url"
	"testing"

	"github.com/stretchr/testify/require"
)

// queryResponse has the members of all responses that the test reads.
type queryResponse struct {
	Code     string `xml:"Error>Code"`
	Messages []struct {
		Body, ReceiptHandle string
		Attribute           []struct{ Name, Value string }
		AttributeNames      []string `xml:"MessageAttribute>Name"`
	} `xml:"ReceiveMessageResult>Message"`
}

// query posts an action in the Query encoding. It takes names and values in turn.
func (r *queueRig) query(queue, action string, pairs ...string) (parsed queryResponse) {
	r.t.Helper()
	form := url.Values{"Action": {action}}
	for name, value := range attributeMap(pairs) {
		form.Set(name, value)
	}

	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	response, err := client.PostForm(*r.url(queue), form)
	require.NoError(r.t, err)
	require.NoError(r.t, xml.NewDecoder(response.Body).Decode(&parsed))
	require.NoError(r.t, response.Body.Close())
	require.Equal(r.t, parsed.Code == "", response.StatusCode == http.StatusOK)
	return parsed
}

func TestTheQueryEncodingFollowsTheSameRules(t *testing.T) {
	t.Parallel()
	r := newQueueRig(t)
	r.create("q")
	r.createFIFO("dead.fifo", "queue", "")
	fifo, _ := r.createFIFO("q.fifo", "queue", "dead.fifo")
	hide := func(queue, handle, seconds string) string {
		return r.query(queue, "ChangeMessageVisibility", "ReceiptHandle", handle, "VisibilityTimeout", seconds).Code
	}

	const entry = "SendMessageBatchRequestEntry.1."
	refused := r.query("q.fifo", "SendMessageBatch", entry+"Id", "1", entry+"MessageBody", "1")
	require.Equal(t, "InvalidParameterValue", refused.Code)

	r.query("q.fifo", "SendMessage", "MessageBody", "1", "MessageGroupId", "g")
	r.query("q.fifo", "PurgeQueue")
	r.query("q.fifo", "SendMessage", "MessageBody", "1", "MessageGroupId", "g")
	r.query("q.fifo", "SendMessage", "MessageBody", "2", "MessageGroupId", "g")
	first := fifo.expect("1", "2")[0]

	require.Empty(t, hide("q.fifo", *first.ReceiptHandle, "0"))
	require.Empty(t, r.query("q.fifo", "ReceiveMessage").Messages)
	letters := r.query("dead.fifo", "ReceiveMessage", "AttributeName.1", "MessageDeduplicationId").Messages
	require.Len(t, letters, 1)
	require.Equal(t, *first.MessageId, letters[0].Attribute[0].Value)

	r.push("q", "0", 1)
	expired := r.query("q", "ReceiveMessage", "VisibilityTimeout", "0").Messages[0]
	require.Empty(t, hide("q", expired.ReceiptHandle, "3600"))
	r.requireCounts("q", 0, 1, 0)
}
