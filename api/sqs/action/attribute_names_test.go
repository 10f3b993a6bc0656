package action_test

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/api/sqs/protocol"
	"waggle/internal/testkit/featuretest"
)

// AWS documents only ASCII names, but LocalStack's tests against AWS show that it accepts "attr.1øßä" and refuses "§".
func TestAttributeNamesMayHaveLettersOutsideASCII(t *testing.T) {
	t.Parallel()
	a := newActor(t, featuretest.New(t))
	a.create("q")

	for _, name := range []string{
		"a§", "a×b", "a\u00a0b", "a\u202e", "a😀", "a\U00020000", "a\xff",
		"ä.", "ä..ö", "aws.ä", strings.Repeat("ä", 129),
	} {
		require.Equal(t, "InvalidParameterValue", a.code(sendOf("q", withAttribute(name, "String", "v"))), name)
	}

	longest := strings.Repeat("ä", 128)
	message := textMessage("x")
	message.MessageAttributes = map[string]protocol.AttributeValue{}
	for _, name := range []string{"attr.1øßä", "Z", "z", "größe.ä", "größe.b", "клиент", "顧客", "ｚ٣", longest} {
		message.MessageAttributes[name] = protocol.AttributeValue{DataType: "String", StringValue: "v"}
	}

	// SDKs sort the names by code point or by UTF-16 unit. Both give this digest.
	const digest = "730000930568f586bd261b0fdd17f0c3"
	require.Equal(t, digest, a.send("q", message).MD5OfMessageAttributes)
	all := a.receiveOne("q", 0)
	require.Equal(t, message.MessageAttributes, all.MessageAttributes)
	require.Equal(t, digest, all.MD5OfMessageAttributes)

	for pattern, want := range map[string][]string{"größe.*": {"größe.b", "größe.ä"}, "顧客": {"顧客"}, "GRÖßE.*": nil} {
		input := receiveOf("q", 1, 0)
		input.MessageAttributeNames = []string{pattern}
		selected := a.do(input).(*protocol.Received).Messages[0].MessageAttributes
		require.Equal(t, want, slices.Sorted(maps.Keys(selected)), pattern)
	}
}

func TestANameOutsideASCIISurvivesXMLAndARedrive(t *testing.T) {
	t.Parallel()
	r := newQueueRig(t)
	r.create("dead")
	policy := `{"deadLetterTargetArn":"` + r.arn("dead") + `","maxReceiveCount":1}`
	require.NoError(t, r.tryCreate("q", textMap{"RedrivePolicy": policy, "VisibilityTimeout": "0"}))

	const name, attribute = "attr.1øßä", "MessageAttribute.1."
	sent := r.query("q", "SendMessage", "MessageBody", "x",
		attribute+"Name", name, attribute+"Value.DataType", "String", attribute+"Value.StringValue", "v")
	require.Empty(t, sent.Code)

	receive := func(queue string) []string {
		var names []string
		for _, m := range r.query(queue, "ReceiveMessage", "MessageAttributeName.1", name).Messages {
			names = append(names, m.AttributeNames...)
		}
		return names
	}
	require.Equal(t, []string{name}, receive("q"))
	require.Empty(t, receive("q"))
	require.Equal(t, []string{name}, receive("dead"))
}
