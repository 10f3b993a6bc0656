package client

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func ackResultText(index, id, success, released string) string {
	const format = `{"index":%s,"transactionId":"%s","success":%s,"error":null,"leaseReleased":%s` + plainAckEnd
	return fmt.Sprintf(format, index, id, success, released)
}

func requireSameAckResults(t *testing.T, body []byte) {
	got, err := readAckResults(body)
	var want []AckResult
	if json.Unmarshal(body, &want) != nil || want == nil {
		require.Error(t, err, "%s", body)
		return
	}

	require.NoError(t, err, "%s", body)
	require.Equal(t, want, append([]AckResult{}, got...), "%s", body)
}

func TestAckResultsDecodeAsWithEncodingJSON(t *testing.T) {
	t.Parallel()
	require.True(t, readPlainAckResult([]byte(ackResultText("7", "id", "true", "false")), new(AckResult)))

	random := rand.New(rand.NewPCG(1, 2))
	pick := func(choices ...string) string { return choices[random.IntN(len(choices))] }
	for range 500 {
		var results []string
		for range random.IntN(3) {
			results = append(results, ackResultText(
				pick("0", "12", "12", "-1", "1.5", `1,"dlq":true`),
				pick("", "id", "id", `a\"b`, `\u00e9`, "é", "\xff"),
				pick("true", "true", "false"), pick("true", "false", "null"),
			))
		}
		requireSameAckResults(t, []byte("["+strings.Join(results, ",")+"]"))
	}
}

func FuzzAckResults(f *testing.F) {
	f.Add([]byte("[" + ackResultText("0", "id", "true", "true") + "]"))
	f.Fuzz(requireSameAckResults)
}
