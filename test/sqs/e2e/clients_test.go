package e2e_test

import (
	"crypto/md5"
	"encoding/binary"
	"fmt"
	"maps"
	"path"
	"slices"
	"strconv"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/sqs/types"
	"github.com/stretchr/testify/require"
)

const (
	// clientsText changes if XML, JSON or form encoding is done wrong.
	clientsText = " line\r\nnext\t<&> ]]> &amp; \"'\\ +%20= Grüße 日本 🐝\r"
	// clientsLegacy begins the codes of some errors.
	clientsLegacy = "AWS.SimpleQueueService."
	// clientsARN begins the ARN of each queue.
	clientsARN = "arn:aws:sqs:us-east-1:000000000000:"
)

func TestRealClients(t *testing.T) {
	t.Parallel()
	targets := clientsStartTargets(t)
	scenarios := map[string]func(*clientsSession){
		"queues":     (*clientsSession).administersQueues,
		"contents":   (*clientsSession).keepsContents,
		"batches":    (*clientsSession).usesBatches,
		"fifo":       (*clientsSession).keepsOrder,
		"delays":     (*clientsSession).waitsForDelays,
		"redrive":    (*clientsSession).releasesAndRedrives,
		"exceptions": (*clientsSession).raisesExceptions,
	}

	for _, driver := range clientsDrivers(t) {
		t.Run(driver.name, func(t *testing.T) {
			t.Parallel()
			for name, run := range scenarios {
				t.Run(name, func(t *testing.T) {
					t.Parallel()
					run(driver.start(t, targets.open))
				})
			}
			t.Run("credentials", func(t *testing.T) { driver.authenticates(t, targets) })
		})
	}
}

func (s *clientsSession) administersQueues() {
	first := s.do("CreateQueue", "", clientsInput{
		"QueueName": s.name("admin-1"), "tags": clientsInput{"team": clientsText, "old": "1"},
	}).QueueURL
	require.Equal(s, s.endpoints[1]+"/000000000000/"+s.name("admin-1"), first)
	second := s.create("admin-2", nil)

	page := s.do("ListQueues", "", clientsInput{"QueueNamePrefix": s.name("admin"), "MaxResults": 1})
	rest := s.do("ListQueues", "",
		clientsInput{"QueueNamePrefix": s.name("admin"), "MaxResults": 5, "NextToken": page.NextToken})
	require.Equal(s, []string{s.name("admin-1")}, clientsNames(page.QueueURLs))
	require.Equal(s, []string{s.name("admin-2")}, clientsNames(rest.QueueURLs))
	require.Empty(s, rest.NextToken)

	s.do("SetQueueAttributes", first, clientsInput{"Attributes": clientsInput{"MaximumMessageSize": "2048"}})
	require.Subset(s, s.attributes(first), map[string]string{
		"MaximumMessageSize": "2048", "VisibilityTimeout": "30", "MessageRetentionPeriod": "345600",
		"QueueArn": clientsARN + s.name("admin-1"),
	})

	s.do("TagQueue", first, clientsInput{"Tags": clientsInput{"new": "2"}})
	s.do("UntagQueue", first, clientsInput{"TagKeys": []string{"old"}})
	require.Equal(s, map[string]string{"team": clientsText, "new": "2"}, s.do("ListQueueTags", first, nil).Tags)

	lookUp := clientsInput{"QueueName": s.name("admin-2")}
	require.Equal(s, s.name("admin-2"), path.Base(s.do("GetQueueUrl", "", lookUp).QueueURL))
	s.do("DeleteQueue", second, nil)
	s.requireException(s.try("GetQueueUrl", "", lookUp), "QueueDoesNotExist", clientsLegacy+"NonExistentQueue")
}

func clientsNames(urls []string) (names []string) {
	for _, url := range urls {
		names = append(names, path.Base(url))
	}
	return names
}

func (s *clientsSession) keepsContents() {
	queue := s.create("contents", nil)
	blob := []byte{0, 0xff, '\r', '\n', '<'}
	sent := s.do("SendMessage", queue, clientsInput{"MessageBody": clientsText, "MessageAttributes": clientsInput{
		"text":  clientsInput{"DataType": "String", "StringValue": clientsText},
		"price": clientsInput{"DataType": "Number.euro", "StringValue": "12.5"},
		"blob":  clientsInput{"DataType": "Binary", "BinaryValue": blob},
	}})
	attributes := map[string]types.MessageAttributeValue{
		"text":  {DataType: new("String"), StringValue: new(clientsText)},
		"price": {DataType: new("Number.euro"), StringValue: new("12.5")},
		"blob":  {DataType: new("Binary"), BinaryValue: blob},
	}
	require.Equal(s, fmt.Sprintf("%x", md5.Sum([]byte(clientsText))), sent.MD5OfMessageBody)
	require.Equal(s, clientsDigest(attributes), sent.MD5OfMessageAttributes)

	message := s.collect(queue, 1)[0]
	require.Equal(s, sent.MessageID, *message.MessageId)
	require.Equal(s, clientsText, *message.Body)
	require.Equal(s, attributes, message.MessageAttributes)
	require.Equal(s, sent.MD5OfMessageBody, *message.MD5OfBody)
	require.Equal(s, sent.MD5OfMessageAttributes, *message.MD5OfMessageAttributes)

	s.do("DeleteMessage", queue, clientsInput{"ReceiptHandle": message.ReceiptHandle})
	s.requireCounts(queue, "0", "0", "0")
}

// clientsDigest computes the digest of attributes independently of the broker.
func clientsDigest(attributes map[string]types.MessageAttributeValue) string {
	var encoded []byte
	add := func(field []byte) {
		encoded = binary.BigEndian.AppendUint32(encoded, uint32(len(field)))
		encoded = append(encoded, field...)
	}

	for _, name := range slices.Sorted(maps.Keys(attributes)) {
		value := attributes[name]
		add([]byte(name))
		add([]byte(*value.DataType))
		if value.StringValue != nil {
			encoded = append(encoded, 1)
			add([]byte(*value.StringValue))
		} else {
			encoded = append(encoded, 2)
			add(value.BinaryValue)
		}
	}
	return fmt.Sprintf("%x", md5.Sum(encoded))
}

// clientsEntries returns the input of a batch, whose entries get their indexes as IDs.
func clientsEntries(count int, entry func(i int) clientsInput) clientsInput {
	entries := make([]clientsInput, count)
	for i := range entries {
		entries[i] = entry(i)
		entries[i]["Id"] = strconv.Itoa(i)
	}
	return clientsInput{"Entries": entries}
}

func clientsBodies(messages []types.Message) (bodies []string) {
	for _, message := range messages {
		bodies = append(bodies, *message.Body)
	}
	return bodies
}

func (s *clientsSession) usesBatches() {
	queue := s.create("batches", nil)
	bodies := []string{"a", "b", "c", "d", "forbidden \x01", "e", "f", "g", "h", "i"}
	sent := s.do("SendMessageBatch", queue, clientsEntries(10, func(i int) clientsInput {
		return clientsInput{"MessageBody": bodies[i]}
	}))
	require.Len(s, sent.Successful, 9)
	require.Len(s, sent.Failed, 1)
	require.Equal(s, "4", *sent.Failed[0].Id)
	require.Equal(s, "InvalidMessageContents", *sent.Failed[0].Code)
	require.True(s, sent.Failed[0].SenderFault)

	messages := s.collect(queue, 9)
	require.ElementsMatch(s, slices.Concat(bodies[:4], bodies[5:]), clientsBodies(messages))

	released := s.do("ChangeMessageVisibilityBatch", queue, clientsEntries(3, func(i int) clientsInput {
		return clientsInput{"ReceiptHandle": messages[i].ReceiptHandle, "VisibilityTimeout": 0}
	}))
	require.Len(s, released.Successful, 3)
	s.requireCounts(queue, "3", "6", "0")

	again := s.collect(queue, 3)
	require.ElementsMatch(s, clientsBodies(messages[:3]), clientsBodies(again))

	current := slices.Concat(again, messages[3:], []types.Message{{ReceiptHandle: new("malformed")}})
	deleted := s.deleteAll(queue, current)
	require.Len(s, deleted.Successful, 9)
	require.Len(s, deleted.Failed, 1)
	require.Equal(s, "ReceiptHandleIsInvalid", *deleted.Failed[0].Code)
	s.requireCounts(queue, "0", "0", "0")
}

func (s *clientsSession) deleteAll(queue string, messages []types.Message) clientsOutput {
	s.Helper()
	return s.do("DeleteMessageBatch", queue, clientsEntries(len(messages), func(i int) clientsInput {
		return clientsInput{"ReceiptHandle": messages[i].ReceiptHandle}
	}))
}

func (s *clientsSession) keepsOrder() {
	queue := s.create("orders.fifo", clientsInput{"FifoQueue": "true", "ContentBasedDeduplication": "true"})
	bodies := []string{"created", "paid", "packed"}
	sent := s.do("SendMessageBatch", queue, clientsEntries(3, func(i int) clientsInput {
		return clientsInput{"MessageBody": bodies[i], "MessageGroupId": "acme"}
	})).Successful
	require.Len(s, sent, 3)

	duplicate := s.do("SendMessage", queue, clientsInput{"MessageBody": "paid", "MessageGroupId": "acme"})
	require.Equal(s, sent[1].MessageID, duplicate.MessageID)

	messages := s.collect(queue, 3)
	require.Equal(s, bodies, clientsBodies(messages))
	require.Subset(s, messages[0].Attributes,
		map[string]string{"MessageGroupId": "acme", "SequenceNumber": sent[0].SequenceNumber})

	// The group is blocked while its messages are in flight, and another is not.
	s.do("SendMessageBatch", queue, clientsEntries(2, func(i int) clientsInput {
		group := []string{"acme", "globex"}[i]
		return clientsInput{"MessageBody": group, "MessageGroupId": group, "MessageDeduplicationId": group}
	}))
	require.Equal(s, []string{"globex"}, clientsBodies(s.collect(queue, 1)))
	require.Empty(s, s.deleteAll(queue, messages).Failed)
	require.Equal(s, []string{"acme"}, clientsBodies(s.collect(queue, 1)))
}

func (s *clientsSession) waitsForDelays() {
	queue := s.create("delays", clientsInput{"DelaySeconds": "900"})
	s.do("SendMessage", queue, clientsInput{"MessageBody": "with the queue's delay"})
	require.Empty(s, s.receive(queue, 1))

	sent := s.do("SendMessage", queue, clientsInput{"MessageBody": "with its own delay", "DelaySeconds": 3})
	message := s.collect(queue, 1)[0]
	require.Equal(s, sent.MessageID, *message.MessageId)

	sentAt, err := strconv.ParseInt(message.Attributes["SentTimestamp"], 10, 64)
	require.NoError(s, err)
	receivedAt, err := strconv.ParseInt(message.Attributes["ApproximateFirstReceiveTimestamp"], 10, 64)
	require.NoError(s, err)
	require.GreaterOrEqual(s, receivedAt-sentAt, int64(3000))

	s.do("SendMessage", queue, clientsInput{"MessageBody": "without a delay", "DelaySeconds": 0})
	s.requireCounts(queue, "1", "1", "1")
	s.do("PurgeQueue", queue, nil)
	s.requireCounts(queue, "0", "0", "0")
}

func (s *clientsSession) releasesAndRedrives() {
	dead := s.create("dead", nil)
	policy := fmt.Sprintf(`{"deadLetterTargetArn":%q,"maxReceiveCount":"2"}`, s.attributes(dead)["QueueArn"])
	queue := s.create("source", clientsInput{"RedrivePolicy": policy})
	sources := s.do("ListDeadLetterSourceQueues", dead, nil).QueueURLs
	require.Equal(s, []string{s.name("source")}, clientsNames(sources))
	sent := s.do("SendMessage", queue, clientsInput{"MessageBody": clientsText})

	// The second long poll outlasts the shortened timeout.
	for i, timeout := range []int{2, 0} {
		message := s.collect(queue, 1)[0]
		require.Equal(s, strconv.Itoa(i+1), message.Attributes["ApproximateReceiveCount"])
		change := clientsInput{"ReceiptHandle": message.ReceiptHandle, "VisibilityTimeout": timeout}
		s.do("ChangeMessageVisibility", queue, change)
	}
	require.Empty(s, s.receive(queue, 1))

	moved := s.collect(dead, 1)[0]
	require.Equal(s, sent.MessageID, *moved.MessageId)
	require.Equal(s, clientsText, *moved.Body)
	require.Equal(s, clientsARN+s.name("source"), moved.Attributes["DeadLetterQueueSourceArn"])
}

func (s *clientsSession) raisesExceptions() {
	queue := s.create("exceptions", nil)
	other := clientsInput{"QueueName": s.name("exceptions"), "Attributes": clientsInput{"VisibilityTimeout": "1"}}
	s.requireException(s.try("CreateQueue", "", other), "QueueNameExists", "QueueAlreadyExists")

	result := s.try("SendMessage", queue+"-missing", clientsInput{"MessageBody": "a"})
	s.requireException(result, "QueueDoesNotExist", clientsLegacy+"NonExistentQueue")

	result = s.try("SendMessage", queue, clientsInput{"MessageBody": "\x01"})
	s.requireException(result, "InvalidMessageContents", "InvalidMessageContents")

	result = s.try("DeleteMessage", queue, clientsInput{"ReceiptHandle": "<malformed>"})
	s.requireException(result, "ReceiptHandleIsInvalid", "ReceiptHandleIsInvalid")

	eleven := clientsEntries(11, func(int) clientsInput { return clientsInput{"MessageBody": "a"} })
	result = s.try("SendMessageBatch", queue, eleven)
	s.requireException(result, "TooManyEntriesInBatchRequest", clientsLegacy+"TooManyEntriesInBatchRequest")

	result = s.try("DeleteMessageBatch", queue, clientsEntries(0, nil))
	s.requireException(result, "EmptyBatchRequest", clientsLegacy+"EmptyBatchRequest")

	result = s.try("RemovePermission", queue, clientsInput{"Label": "a"})
	require.Equal(s, clientsLegacy+"UnsupportedOperation", result.Code)
	require.Equal(s, "InvalidParameterValue", s.try("ReceiveMessage", queue, clientsInput{"WaitTimeSeconds": 21}).Code)
}

func (d clientsDriver) authenticates(t *testing.T, targets clientsTargets) {
	withKey := d.start(t, targets.key)
	withToken := d.start(t, targets.token)
	queue := withKey.create("secured", nil)
	send := clientsInput{"MessageBody": clientsText}

	withKey.do("SendMessage", queue, send)
	require.Equal(t, "billing", withToken.collect(queue, 1)[0].Attributes["SenderId"])
	withToken.do("SendMessage", queue, send)
	require.Equal(t, "test", withKey.collect(queue, 1)[0].Attributes["SenderId"])

	for code, credentials := range map[string]clientsCredentials{
		"InvalidClientTokenId":  clientsAnyKey,
		"SignatureDoesNotMatch": {keyID: clientsWorkerKey.keyID, secret: "wrong"},
		"AccessDenied":          clientsReaderKey,
	} {
		refused := d.start(t, clientsTarget{targets.key.brokers, credentials})
		require.Equal(t, code, refused.try("SendMessage", queue, send).Code)
	}
	withKey.requireCounts(queue, "0", "2", "0")
}
