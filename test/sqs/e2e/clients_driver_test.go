package e2e_test

import (
	"encoding/json"
	"regexp"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/sqs/types"
	"github.com/stretchr/testify/require"

	"waggle/internal/testkit"
)

// clientsInput holds parameters by their names in the API.
type clientsInput map[string]any

// clientsCall and clientsResult are the lines that deploy/test/sqs/README.md describes.
type clientsCall struct {
	Endpoint, Action string
	Input            clientsInput
}

type clientsResult struct {
	Output          clientsOutput
	Exception, Code string
}

// clientsOutput has the members of all outputs.
type clientsOutput struct {
	clientsSent
	QueueURL, NextToken string
	QueueURLs           []string
	Attributes, Tags    map[string]string
	Messages            []types.Message
	Successful          []clientsSent
	Failed              []types.BatchResultErrorEntry
}

type clientsSent struct {
	ID, MessageID, SequenceNumber            string
	MD5OfMessageBody, MD5OfMessageAttributes string
}

// clientsDriver is one client.
type clientsDriver struct {
	name string
	// command starts its driver. It is empty for the AWS CLI, which runs once for each call and has no exceptions.
	command []string
}

func clientsDrivers(t *testing.T) []clientsDriver {
	boto := testkit.Path(t, "deploy/test/sqs/boto.py")
	return []clientsDriver{
		{name: "awscli"},
		{name: "boto3-query", command: []string{testkit.DebianPython, boto, "query"}},
		{name: "boto3-json", command: []string{testkit.Path(t, clientsCurrentPython), boto, "json"}},
		{name: "javascript", command: []string{"node", testkit.Path(t, "deploy/test/sqs/sdk.js")}},
	}
}

// clientsSession is a running client. It sends each call to the next broker.
type clientsSession struct {
	*testing.T
	driver      clientsDriver
	endpoints   []string
	environment []string
	calls       int
	requests    *json.Encoder
	results     *json.Decoder
}

func (d clientsDriver) start(t *testing.T, target clientsTarget) *clientsSession {
	t.Helper()
	s := &clientsSession{
		T: t, driver: d, endpoints: target.brokers.SQSURLs(), environment: target.credentials.environment(t),
	}
	if d.command == nil {
		return s
	}

	command := clientsCommand(t, s.environment, d.command...)
	command.Stderr = t.Output()
	stdin, err := command.StdinPipe()
	require.NoError(t, err)
	stdout, err := command.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, command.Start())
	t.Cleanup(func() { _ = command.Wait() }) // the end of the test kills it

	s.requests = json.NewEncoder(stdin)
	s.results = json.NewDecoder(stdout)
	return s
}

// try makes a call. The queue's URL is empty for actions that have none.
func (s *clientsSession) try(action, queue string, input clientsInput) (result clientsResult) {
	s.Helper()
	s.calls++
	call := clientsCall{Endpoint: s.endpoints[s.calls%len(s.endpoints)], Action: action, Input: clientsInput{}}
	for name, value := range input {
		call.Input[name] = value
	}
	if queue != "" {
		call.Input["QueueUrl"] = queue
	}

	if s.driver.command == nil {
		return s.runCLI(call)
	}
	require.NoError(s, s.requests.Encode(call))
	require.NoError(s, s.results.Decode(&result), action)
	return result
}

var (
	clientsWordStart = regexp.MustCompile(`\B[A-Z]`)
	clientsCLIError  = regexp.MustCompile(`An error occurred \((.+?)\) when calling`)
)

func (s *clientsSession) runCLI(call clientsCall) (result clientsResult) {
	s.Helper()
	input, err := json.Marshal(call.Input)
	require.NoError(s, err)

	verb := strings.ToLower(clientsWordStart.ReplaceAllString(call.Action, "-$0"))
	output, err := clientsCommand(s.T, s.environment, "/usr/bin/aws", "--endpoint-url", call.Endpoint, "--no-paginate",
		"sqs", verb, "--cli-input-json", string(input)).CombinedOutput()
	if refusal := clientsCLIError.FindSubmatch(output); refusal != nil {
		require.Error(s, err)
		return clientsResult{Code: string(refusal[1])}
	}

	require.NoError(s, err, "%s", output)
	if len(output) > 0 {
		require.NoError(s, json.Unmarshal(output, &result.Output), "%s", output)
	}
	return result
}

// do makes a call that must succeed.
func (s *clientsSession) do(action, queue string, input clientsInput) clientsOutput {
	s.Helper()
	result := s.try(action, queue, input)
	require.Empty(s, result.Code+result.Exception, action)
	return result.Output
}

// requireException checks the error's code, and that an SDK has raised the class that its users catch.
func (s *clientsSession) requireException(result clientsResult, class, code string) {
	s.Helper()
	require.Equal(s, code, result.Code)
	if s.driver.command != nil {
		require.Equal(s, class, result.Exception)
	}
}

// name returns a queue name that no other client uses.
func (s *clientsSession) name(suffix string) string { return s.driver.name + "-" + suffix }

// create returns the URL of a new queue, whose messages stay invisible for longer than any test.
func (s *clientsSession) create(suffix string, attributes clientsInput) string {
	s.Helper()
	all := clientsInput{"VisibilityTimeout": "3600"}
	for name, value := range attributes {
		all[name] = value
	}
	return s.do("CreateQueue", "", clientsInput{"QueueName": s.name(suffix), "Attributes": all}).QueueURL
}

func (s *clientsSession) attributes(queue string) map[string]string {
	s.Helper()
	return s.do("GetQueueAttributes", queue, clientsInput{"AttributeNames": []string{"All"}}).Attributes
}

// requireCounts checks the numbers of visible, invisible and delayed messages.
func (s *clientsSession) requireCounts(queue string, expected ...string) {
	s.Helper()
	const count = "ApproximateNumberOfMessages"
	all := s.attributes(queue)
	require.Equal(s, expected, []string{all[count], all[count+"NotVisible"], all[count+"Delayed"]})
}

// receive asks for ten messages with all their attributes.
func (s *clientsSession) receive(queue string, waitSeconds int) []types.Message {
	s.Helper()
	return s.do("ReceiveMessage", queue, clientsInput{
		"MaxNumberOfMessages": 10, "WaitTimeSeconds": waitSeconds,
		"AttributeNames": []string{"All"}, "MessageAttributeNames": []string{"All"},
	}).Messages
}

// collect polls until exactly count messages have arrived.
func (s *clientsSession) collect(queue string, count int) (messages []types.Message) {
	s.Helper()
	testkit.Eventually(s, "the messages have arrived", func() bool {
		messages = append(messages, s.receive(queue, 20)...)
		return len(messages) >= count
	})
	require.Len(s, messages, count)
	return messages
}
