package cli_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
)

// gzipStart is binary input that `push` would decompress in any format but raw.
const gzipStart = "\x1f\x8b\x08\x00\xff\n"

const exactMessages = `{"payloadBase64":" AP8= ","partition":"p","headers":{"h":"2"},"schemaVersion":3,"wire":` +
	`{"key":"/w==","headers":[{"name":"aA==","value":null},{"name":"aA==","value":"Mg=="}],"timestamp":7,` +
	`"attributes":{"message":[{"name":"n","type":"Binary","value":"/w=="}],"traceHeader":"\u009b"}}}
{"payload":"a\n","partition":"p","key":"k","wire":{"encoding":"text"}}
{"data":null,"partition":"p","wire":{"encoding":"null"}}
{"data":{"base64":"AA=="},"partition":"p"}
`

func TestBinaryMessagesOnTheCommandLine(t *testing.T) {
	shell := testkit.NewShell(t)
	c := testkit.NewClient(t, shell.URL)

	for name, test := range map[string]func(testkit.Shell, *client.Client){
		"raw":      rawBytesComeBack,
		"messages": printedMessagesCanBePushedAgain,
		"refusals": badMessagesAreRefusedByLine,
		"keys":     binaryKeysCanBeReadAndDeleted,
		"letters":  deadLettersAndTimersKeepTheirBytes,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(testkit.Shell{T: t, URL: shell.URL, Dir: t.TempDir()}, c)
		})
	}
}

func rawBytesComeBack(s testkit.Shell, _ *client.Client) {
	s.Write("file.gz", gzipStart)
	require.Contains(s, s.Run(0, "", "push raw file.gz --format raw --dry-run"), "binary, 6 bytes: 1f8b0800ff0a")
	require.Contains(s, s.Run(0, "", "push raw file.gz --format raw"), "stored 1")
	require.Contains(s, s.Run(0, "", "push raw file.gz --format raw"), "duplicates 1")
	for _, input := range []string{"", "null", "[1]"} {
		s.Run(0, input, "push raw --format raw")
	}

	require.Equal(s, `{"base64":"H4sIAP8K"} "" "null" [1] `,
		strings.ReplaceAll(s.Run(0, "", "tail raw --data-only"), "\n", " "))
	require.Equal(s, gzipStart+"null[1]", s.Run(0, "", "tail raw --raw"))
	require.Equal(s, gzipStart, s.Stdout("pop raw --raw --limit 1 --ack"))

	s.Run(0, "123", "push raw --format raw --max-line 3")
	require.Contains(s, s.Run(1, "1234", "push raw --format raw --max-line 3"), "longer than --max-line 3")
	require.Contains(s, s.Run(2, "1", "push raw --format raw --key-by id"), "--format raw")
}

func printedMessagesCanBePushedAgain(s testkit.Shell, c *client.Client) {
	items := func(queue string) (all []client.Item) {
		page, err := c.Fetch(s.Context(), queue, "p", 0)
		require.NoError(s, err)
		for _, record := range page.Records {
			all = append(all, record.Item("any"))
		}
		return all
	}

	s.Run(0, exactMessages, "push first --messages")
	want := items("first")
	require.Len(s, want, 4)
	require.Equal(s, "\x00\xffa\n"+`{"base64":"AA=="}`, s.Run(0, "", "tail first --all --raw"))
	require.Equal(s, []byte{0xff}, want[0].Wire.Key)
	require.Equal(s, &client.WireAttributes{
		Message: []client.WireAttribute{{Name: "n", Type: "Binary", Value: []byte{0xff}}}, TraceHeader: "\u009b",
	}, want[0].Wire.Attributes)

	s.Run(0, s.Run(0, "", "tail first --all"), "push tailed --messages")
	require.Equal(s, want, items("tailed"))
	s.Run(0, s.Stdout("pop first --ack"), "push popped --messages")
	require.Equal(s, want, items("popped"))

	s.Run(0, exactMessages, "push changed --messages --key other --header h=3")
	changed := items("changed")[0]
	require.Equal(s, "other", changed.Key)
	require.Equal(s, []client.WireHeader{{Name: []byte("h"), Value: []byte("3")}}, changed.Wire.Headers)

	s.Run(0, exactMessages, "push plain --partition p")
	require.Nil(s, items("plain")[0].Wire, "without --messages, a record is a payload")
}

func badMessagesAreRefusedByLine(s testkit.Shell, _ *client.Client) {
	output := s.Run(1, `{"data":1}
{"key":"k"}
{"data":1,"payloadBase64":""}
{"payloadBase64":"!"}
{"data":1,"wire":{"encoding":"text"}}
{"data":1,"key":5}
7
`, "push refusals --messages")

	for _, want := range []string{
		"line 2 refused: a message needs exactly one", "line 3 refused: a message needs exactly one",
		"line 4 refused: payloadBase64", "needs a string", "the field key", "needs a JSON object", "stored 1,",
	} {
		require.Contains(s, output, want)
	}
}

func binaryKeysCanBeReadAndDeleted(s testkit.Shell, _ *client.Client) {
	s.Run(0, "", "queue configure keys compaction=true")
	s.Run(0, gzipStart, "push keys --format raw --key-base64 /wA=")
	s.Run(0, "1", "push keys --key-base64 /wE=")

	require.Equal(s, gzipStart, s.Run(0, "", "queue get keys /wA= --base64 --raw"))
	require.Contains(s, s.Run(0, "", "queue get keys /wA= --base64 --json"), `"key": "/wA="`)
	s.Run(0, "", "pop keys --delivery key --group g --from beginning")
	require.Contains(s, s.Run(0, "", "group messages g --queue keys"), "base64:/wA=")

	s.Run(0, "", "queue tombstone keys /wA= --base64")
	require.Contains(s, s.Run(1, "", "queue get keys /wA= --base64"), "no value")
	require.Equal(s, "1\n", s.Run(0, "", "queue get keys /wE= --base64"))
	require.Contains(s, s.Run(2, "", "queue get keys ! --base64"), "must be standard base64")
}

func deadLettersAndTimersKeepTheirBytes(s testkit.Shell, c *client.Client) {
	s.Run(0, gzipStart, "push letters --format raw")
	s.Run(0, s.Stdout("pop letters"), "ack --status dlq")

	var letters []client.DeadLetterMessage
	require.NoError(s, json.Unmarshal([]byte(s.Run(0, "", "dlq list letters --json")), &letters))
	require.Equal(s, gzipStart, string(letters[0].Bytes()))
	require.Equal(s, gzipStart, s.Run(0, "", "dlq get --raw "+letters[0].ID))
	require.Equal(s, `{"base64":"H4sIAP8K"}`+"\n", s.Run(0, "", "dlq get "+letters[0].ID))

	s.Run(0, gzipStart, "push letters --format raw --delay 1h")
	timers, err := c.ListTimers(s.Context(), "letters", "", 0)
	require.NoError(s, err)
	require.Equal(s, gzipStart, s.Run(0, "", "timer get letters --raw "+timers.Rows[0].TimerKey))
	require.Contains(s, s.Run(0, "", "timer get letters --json "+timers.Rows[0].TimerKey), `"encoding": "base64"`)
}
