package sqs

import (
	"context"
	"encoding/base64"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"waggle/api/sqs/action"
	"waggle/api/sqs/protocol"
	"waggle/internal/lib/browser"
)

const (
	targetHeader = "X-Amz-Target"
	getQueueURL  = "Action=GetQueueUrl"
	receive      = "Action=ReceiveMessage"
)

func TestResponsesHaveTheEncodingOfTheRequest(t *testing.T) {
	t.Parallel()
	f := newListener(t, echoBase)

	got := f.post("{}", targetHeader, "AmazonSQS.GetQueueUrl")
	require.JSONEq(t, `{"QueueUrl":"http://`+f.address+`"}`, got.body)
	require.Equal(t, "application/x-amz-json-1.0", got.header.Get("Content-Type"))

	for _, got := range []reply{f.post(getQueueURL), f.send(http.MethodGet, "/?"+getQueueURL, "")} {
		require.Equal(t, http.StatusOK, got.status)
		require.Contains(t, got.body, "<QueueUrl>http://"+f.address+"</QueueUrl>")
		require.Contains(t, got.body, "<RequestId>"+got.header.Get("X-Amzn-Requestid")+"</RequestId>")
	}

	got = f.post("{}", targetHeader, "AmazonSQS.AddPermission")
	require.Equal(t, "AWS.SimpleQueueService.UnsupportedOperation;Sender", got.header.Get("X-Amzn-Query-Error"))
	require.Equal(t, http.StatusBadRequest, f.send(http.MethodHead, "/?"+getQueueURL, "").status)
	require.Contains(t, f.post("Action=Publish").body, "<Code>InvalidAction</Code>")

	f.Close()
	require.EqualValues(t, 3, testutil.ToFloat64(f.metrics.requests.WithLabelValues("GetQueueUrl", resultOK)))
	require.EqualValues(t, 2, testutil.ToFloat64(f.metrics.requests.WithLabelValues(unknownAction, "InvalidAction")))
}

func TestTheBaseOfQueueURLs(t *testing.T) {
	t.Parallel()
	f := newListener(t, echoBase, func(c *Config, _ *limits) { c.Advertise = "https://queues.test/sqs/" })
	require.Contains(t, f.post(getQueueURL).body, ">https://queues.test/sqs<")

	f = newListener(t, echoBase)
	require.Contains(t, f.post(getQueueURL, "Host", "proxy.test:81").body, ">http://proxy.test:81<")
	require.Contains(t, f.read(f.dial("GET /?"+getQueueURL+" HTTP/1.0\r\n\r\n")).body, ">http://"+f.address+"<")
}

func TestTLS(t *testing.T) {
	t.Parallel()
	certified := httptest.NewUnstartedServer(nil)
	certified.EnableHTTP2 = true
	certified.StartTLS()
	defer certified.Close()
	f := newListener(t, echoBase, func(c *Config, _ *limits) { c.TLS = certified.TLS })

	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "https://"+f.address+"/?"+getQueueURL, nil)
	require.NoError(t, err)
	response, err := certified.Client().Do(r)
	require.NoError(t, err)
	defer func() { _ = response.Body.Close() }()

	require.Equal(t, 1, response.ProtoMajor)
	require.Contains(t, f.replyOf(response).body, ">https://"+f.address+"<")
}

func TestAuthenticationPrecedesDecoding(t *testing.T) {
	t.Parallel()
	subject := func(_ context.Context, caller *action.Caller, _ any) (action.Result, *protocol.Error) {
		return action.Result{Output: &protocol.QueueURL{QueueURL: caller.Subject + " " + caller.BaseURL}}, nil
	}
	f := newListener(t, subject, func(c *Config, _ *limits) {
		c.Authenticate = func(_ *http.Request, body []byte) (action.Caller, *protocol.Error) {
			if string(body) != getQueueURL {
				return action.Caller{}, protocol.SignatureDoesNotMatch.Errorf("no")
			}
			return action.Caller{Subject: "signer"}, nil
		}
	})

	require.Contains(t, f.post(getQueueURL).body, ">signer http://")
	require.Contains(t, f.post("%zz").body, "<Code>SignatureDoesNotMatch</Code>")

	got := f.post("{", targetHeader, "AmazonSQS.ListQueues")
	require.Equal(t, http.StatusForbidden, got.status)
	require.JSONEq(t, `{"__type":"com.amazonaws.sqs#SignatureDoesNotMatch","message":"no"}`, got.body)
}

func TestWebPagesNeedAnAllowedOrigin(t *testing.T) {
	t.Parallel()
	var actions atomic.Int64
	counting := func(ctx context.Context, caller *action.Caller, input any) (action.Result, *protocol.Error) {
		actions.Add(1)
		return echoBase(ctx, caller, input)
	}
	const page, other = "https://page.test", "https://other.test"
	f := newListener(t, counting, func(c *Config, _ *limits) {
		var err error
		c.Origins, err = browser.ParseOrigins([]string{page})
		require.NoError(t, err)
		c.Hosts, err = browser.ParseHosts([]string{"queues.test"})
		require.NoError(t, err)
	})

	for name, request := range map[string][]string{
		"a form":                   {http.MethodPost, "Origin", other},
		"a script":                 {http.MethodGet, "Origin", other},
		"an image":                 {http.MethodGet, "Sec-Fetch-Site", "cross-site"},
		"an image over plain HTTP": {http.MethodGet, "User-Agent", "Mozilla/5.0"},
		"a link in an email":       {http.MethodGet, "Sec-Fetch-Site", "none"},
		"a preflight":              {http.MethodOptions, "Origin", other, "Access-Control-Request-Method", "POST"},
		"a rebound name":           {http.MethodPost, "Host", "other.test"},
	} {
		got := f.send(request[0], "/?"+getQueueURL, "", request[1:]...)
		require.Equal(t, http.StatusForbidden, got.status, name)
		require.Empty(t, got.header.Get("Access-Control-Allow-Origin"), name)
	}

	got := f.send(http.MethodOptions, "/?"+getQueueURL, "", "Origin", page, "Access-Control-Request-Method", "POST",
		"Access-Control-Request-Headers", "authorization,x-amz-date,x-amz-target")
	require.Equal(t, http.StatusNoContent, got.status)
	require.Equal(t, "Authorization, *", got.header.Get("Access-Control-Allow-Headers"))
	require.Zero(t, actions.Load())

	for _, method := range []string{http.MethodGet, http.MethodPost} {
		got := f.send(method, "/?"+getQueueURL, "", "Origin", page, "User-Agent", "Mozilla/5.0", "Host", "queues.test")
		require.Equal(t, http.StatusOK, got.status)
		require.Equal(t, page, got.header.Get("Access-Control-Allow-Origin"))
	}
}

func TestTheLargestMessageFitsWithEveryByteEscaped(t *testing.T) {
	t.Parallel()
	const size = 1 << 20
	measure := func(_ context.Context, _ *action.Caller, input any) (action.Result, *protocol.Error) {
		in := input.(*protocol.SendMessage)
		length := len(in.MessageBody) + len(in.MessageAttributes["a"].BinaryValue)
		return action.Result{Output: &protocol.Sent{MessageID: fmt.Sprint("length ", length)}}, nil
	}
	f := newListener(t, measure)
	digits := base64.StdEncoding.EncodeToString(make([]byte, size))
	want := fmt.Sprint("length ", size)

	for _, body := range []string{
		`{"MessageBody":"` + strings.Repeat(`\u003c`, size) + `"}`,
		`{"MessageAttributes":{"a":{"BinaryValue":"` + strings.ReplaceAll(digits, "A", `\u0041`) + `"}}}`,
	} {
		require.Contains(t, f.post(body, targetHeader, "AmazonSQS.SendMessage").body, want)
	}
	for _, parameters := range []string{
		"MessageBody=" + strings.Repeat("%3C", size),
		"MessageAttribute.1.Name=a&MessageAttribute.1.Value.BinaryValue=" + strings.ReplaceAll(digits, "A", "%41"),
	} {
		require.Contains(t, f.post("Action=SendMessage&"+parameters, "Transfer-Encoding", "chunked").body, want)
	}
}
