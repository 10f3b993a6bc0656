package host_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

const (
	currentSecret  = "whsec_dGhlIGN1cnJlbnQgc2VjcmV0"
	previousSecret = "whsec_dGhlIHByZXZpb3VzIHNlY3JldA=="
	foreignSecret  = "whsec_c29tZWJvZHkgZWxzZSdzIHNlY3JldA=="
)

// signingScheme describes a scheme of deploy/test/webhooks/sign.mjs.
type signingScheme struct {
	authType, signatureHeader string
	// timestampHeader is empty if no time is signed.
	timestampHeader string
}

var signingSchemes = map[string]signingScheme{
	"github":           {"github", "x-hub-signature-256", ""},
	"shopify":          {"shopify", "x-shopify-hmac-sha256", ""},
	"slack":            {"slack", "x-slack-signature", "x-slack-request-timestamp"},
	"standardwebhooks": {"standard-webhooks", "webhook-signature", "webhook-timestamp"},
	"stripe":           {"stripe", "stripe-signature", "stripe-signature"},
	"svix":             {"standard-webhooks", "svix-signature", "svix-timestamp"},
}

// unsignedRequest is an input of sign.mjs.
type unsignedRequest struct {
	Scheme, Secret, ID, Body string
	Timestamp                int64
}

func requireSigners(t *testing.T) {
	if os.Getenv("WAGGLE_TEST_CONNECTORS") == "" {
		t.Skip("run `make test-connectors`")
	}
}

// runSigner runs a program of deploy/test/webhooks.
func runSigner[T any](t *testing.T, program string, input any) []T {
	encoded, err := json.Marshal(input)
	require.NoError(t, err)

	command := exec.CommandContext(t.Context(), "node", "../../../bin/webhooks/"+program)
	command.Stdin = bytes.NewReader(encoded)
	command.Stderr = t.Output()
	output, err := command.Output()
	require.NoError(t, err, "run deploy/dev/ensure-webhook-signers.sh")

	var results []T
	require.NoError(t, json.Unmarshal(output, &results))
	return results
}

// vendorEvent has white space and characters that a decoder would not write back in the same way.
func vendorEvent(id string) string {
	return fmt.Sprintf("{\n  \"id\": %q, \"event_id\": %[1]q,\n  \"text\": \"é \\u00e9 <&>\"\n}", id)
}

func withHeader(headers map[string]string, name, value string) map[string]string {
	changed := maps.Clone(headers)
	changed[name] = value
	return changed
}

// alterSignature changes one character near the end, to another that is valid in hexadecimal and base64.
func alterSignature(signature string) string {
	at := len(signature) - 10
	if signature[at] == '0' {
		return signature[:at] + "1" + signature[at+1:]
	}
	return signature[:at] + "0" + signature[at+1:]
}

func TestRealSignaturesAreAcceptedAndAlteredOnesRefused(t *testing.T) {
	requireSigners(t)
	t.Parallel()
	file := "sources:\n"
	for name, scheme := range signingSchemes {
		file += fmt.Sprintf("  %s: {type: http, queue: %[1]s, auth: {type: %s, secret: [%s, %s]}}\n",
			name, scheme.authType, currentSecret, previousSecret)
	}
	database := pgtest.New(t, pgtest.Finalized())
	url := testkit.StartCluster(t, database.URL, 1, testkit.ConnectorsFile(t, "%s", file)).URLs()[0]

	for name, scheme := range signingSchemes {
		t.Run(name, func(t *testing.T) { checkSigningScheme(t, url, name, scheme) })
	}
}

func checkSigningScheme(t *testing.T, url, name string, scheme signingScheme) {
	now := time.Now().Unix()
	first, second, forged := vendorEvent("first"), vendorEvent("second"), vendorEvent("forged")
	signed := runSigner[map[string]string](t, "sign.mjs", []unsignedRequest{
		{name, currentSecret, "first", first, now},
		{name, currentSecret, "first", first, now + 1},
		{name, previousSecret, "second", second, now},
		{name, currentSecret, "forged", forged, now},
		{name, foreignSecret, "forged", forged, now},
		{name, currentSecret, "forged", forged, now - 3600},
		{name, currentSecret, "forged", forged, now + 3600},
	})
	current, retried, previous := signed[0], signed[1], signed[2]
	valid, foreign, stale, early := signed[3], signed[4], signed[5], signed[6]

	post := func(body string, headers map[string]string) int {
		pairs := []string{"Content-Type", "application/json"}
		for header, value := range headers {
			pairs = append(pairs, header, value)
		}
		return testkit.PostInbound(t, url+"/inbox/"+name, body, pairs...)
	}

	signature := alterSignature(valid[scheme.signatureHeader])
	require.Equal(t, 401, post(forged+" ", valid), "altered body")
	require.Equal(t, 401, post(forged, withHeader(valid, scheme.signatureHeader, signature)), "altered signature")
	require.Equal(t, 401, post(forged, withHeader(valid, scheme.signatureHeader, "")), "no signature")
	require.Equal(t, 401, post(forged, foreign), "another secret")
	if header := scheme.timestampHeader; header != "" {
		moved := strings.Replace(valid[header], strconv.FormatInt(now, 10), strconv.FormatInt(now+1, 10), 1)
		require.Equal(t, 401, post(forged, withHeader(valid, header, moved)), "altered timestamp")
		require.Equal(t, 401, post(forged, stale), "old timestamp")
		require.Equal(t, 401, post(forged, early), "future timestamp")
	}

	require.Contains(t, []int{200, 202}, post(first, current))
	require.Equal(t, 200, post(first, retried))
	require.Contains(t, []int{200, 202}, post(second, previous))

	stored := map[string]string{}
	messages := testkit.ReceiveMessages(t, testkit.NewClient(t, url), name, 2)
	for _, m := range messages {
		stored[m.TransactionID] = string(m.Data)
	}
	require.Len(t, messages, 2)
	require.JSONEq(t, first, stored[name+":first"])
	require.JSONEq(t, second, stored[name+":second"])
}

func TestRealVerifierAcceptsEachSecretOfADestination(t *testing.T) {
	requireSigners(t)
	t.Parallel()
	type delivery struct {
		Secret, Body string
		Headers      map[string]string
	}
	deliveries := make(chan delivery, 1)
	receiver := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		assert.NoError(t, err)

		received := delivery{Body: string(body), Headers: map[string]string{}}
		for name := range r.Header {
			received.Headers[name] = r.Header.Get(name)
		}
		select {
		case deliveries <- received:
		default:
		}
	}))
	t.Cleanup(receiver.Close)

	const file = "destinations: {d: {type: http, queue: q, baseUrl: %q, signingSecret: [%s, %s]}}"
	setting := testkit.ConnectorsFile(t, file, receiver.URL, currentSecret, previousSecret)
	url := testkit.StartCluster(t, pgtest.New(t, pgtest.Finalized()).URL, 1, setting).URLs()[0]
	_, err := testkit.NewClient(t, url).Push(t.Context(), []client.Item{{Queue: "q", Payload: []byte(`{"é":1}`)}})
	require.NoError(t, err)

	var sent delivery
	select {
	case sent = <-deliveries:
	case <-time.After(time.Minute):
		t.Fatal("the destination has sent nothing")
	}

	accepted := runSigner[bool](t, "verify.mjs", []delivery{
		{currentSecret, sent.Body, sent.Headers},
		{previousSecret, sent.Body, sent.Headers},
		{foreignSecret, sent.Body, sent.Headers},
		{currentSecret, sent.Body + " ", sent.Headers},
	})
	require.Equal(t, []bool{true, true, false, false}, accepted)
}
