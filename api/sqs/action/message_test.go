package action

import (
	"encoding/json"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"waggle/broker/segment"
	"waggle/internal/domain/payload"
)

func TestEveryAllowedBodyComesBackUnchanged(t *testing.T) {
	t.Parallel()
	pieces := rapid.SampledFrom([]string{"null", " ", "\r\n", "\x7f", `"`, "{}", "1", "é", "\U0010ffff", "\ufffd"})
	rapid.Check(t, func(t *rapid.T) {
		body := strings.Join(rapid.SliceOfN(pieces, 1, 4).Draw(t, "pieces"), "")
		require.True(t, allowedText(body))
		require.Equal(t, body, bodyOf(payload.Classify([]byte(body)), []byte(body)))
	})
}

func TestAnyValueArrivesAsItsTextOrAsJSON(t *testing.T) {
	t.Parallel()
	pieces := rapid.SampledFrom([]string{"\x00", "\xff", "\uffff", "\ufffe", "\x7f", `"`, "a"})
	rapid.Check(t, func(t *rapid.T) {
		value := []byte(strings.Join(rapid.SliceOfN(pieces, 0, 4).Draw(t, "pieces"), ""))
		encoding := payload.Classify(value)
		body := bodyOf(encoding, value)
		require.NotEmpty(t, body)
		require.True(t, allowedText(body))

		if body != string(value) {
			require.True(t, json.Valid([]byte(body)))
			require.JSONEq(t, string(payload.JSON(encoding, value)), body)
		}
	})
	require.Equal(t, "null", bodyOf(payload.Null, nil))
	require.JSONEq(t, `{"base64":"aGk="}`, bodyOf(payload.Base64, []byte("hi")))
}

func TestNumbersFollowTheRulesOfSQS(t *testing.T) {
	t.Parallel()
	digits := strings.Repeat("9", 38)
	for _, text := range []string{"0", "-0.0", "+1.", ".5", "1E3", digits, "00" + digits + "00", "1e126", "1e-128"} {
		require.True(t, validNumber(text), text)
	}
	for _, text := range []string{"", ".", "e1", "1e", "0x1", "NaN", " 1", "1\n", digits + "9", "1.1e126", "9e-129"} {
		require.False(t, validNumber(text), text)
	}
}

// The digest is from the example of SendMessage in the SQS API reference.
func TestTheDigestOfAttributes(t *testing.T) {
	t.Parallel()
	attributes := []segment.Attribute{
		{Name: "my_attribute_name_1", Type: "String", Value: []byte("my_attribute_value_1")},
		{Name: "my_attribute_name_2", Type: "String", Value: []byte("my_attribute_value_2")},
	}
	require.Equal(t, "c48838208d2b4e14e3ca0093a8443f09", digestOfAttributes(attributes))
}

func TestTheFirstTenValidHeadersBecomeAttributes(t *testing.T) {
	t.Parallel()
	var metadata segment.Metadata
	for _, header := range [][2]string{{"a b", "v"}, {"empty", ""}, {"nul", "\x00"}, {"h9", "first"}} {
		metadata = metadata.WithHeader([]byte(header[0]), []byte(header[1]))
	}
	for i := range 12 {
		metadata = metadata.WithHeader([]byte("h"+strconv.Itoa((9+i)%12)), []byte("v"))
	}

	var shown []string
	for _, attribute := range messageAttributes(metadata, metadata.Attributes()) {
		shown = append(shown, attribute.Name+"="+string(attribute.Value))
	}
	require.Equal(t, "h0=v h1=v h10=v h11=v h2=v h3=v h4=v h5=v h6=v h9=first", strings.Join(shown, " "))
}

func TestHeadersStayWithinTheLimitOfHTTP(t *testing.T) {
	t.Parallel()
	metadata := withHeaders(nil, []segment.Attribute{
		{Name: "a", Type: "String", Value: make([]byte, maxHeaderBytes-3)},
		{Name: "b", Type: "Binary", Value: []byte("1")},
		{Name: "c", Type: "String", Value: []byte("12")},
		{Name: "d", Type: "Number", Value: []byte("1")},
	})

	var names string
	for name := range metadata.Headers() {
		names += string(name)
	}
	require.Equal(t, "ad", names)
}
