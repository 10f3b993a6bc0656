package client

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAPopIsReadAsEncodingJSONWould(t *testing.T) {
	t.Parallel()
	for name, row := range map[string]struct {
		text  string
		fails bool
	}{
		"everything": {`{"success":true,"queue":"q","partition":"p","partitionId":"i","leaseId":"l","consumerGroup":"g","partitionsClaimed":2,"later":{"a":[1]},
			"messages":[{"id":"1","transactionId":"t","traceId":"x","data":{"a":[1,"\u00e9"],"a":2},"producerSub":"s","createdAt":"2026-01-02T03:04:05.678901Z",
			"partitionId":"i","partition":"p","leaseId":"l","consumerGroup":"g","deliveryAttempt":3,"later":[]},{"data":null},{}]}`, false},
		"nulls":              {`{"queue":null,"partitionsClaimed":null,"messages":[{"id":null,"traceId":null,"data":"x","createdAt":null,"deliveryAttempt":null}]}`, false},
		"escapes":            {`{"queue":"a\"\\\/\n\u00e9\ud83d\ude00","messages":[{"transactionId":"\u0000","data":" \\ "},{"data":"half a pair: \ud83d"}]}`, false},
		"key delivery":       {keyLease, false},
		"nothing":            {`{"messages":[]}`, false},
		"no list":            {`{"messages":null}`, false},
		"cut off":            {`{"messages":[{"id":"1"}`, true},
		"more than one":      {`{"messages":[]}{}`, true},
		"another kind":       {`[]`, true},
		"a number for text":  {`{"queue":1}`, true},
		"text for a number":  {`{"messages":[{"deliveryAttempt":"x"}]}`, true},
		"an object for list": {`{"messages":{}}`, true},
		"no time":            {`{"messages":[{"createdAt":"yesterday"}]}`, true},
		"no JSON":            {`<html>`, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var want PopAnswer
			require.Equal(t, row.fails, json.Unmarshal([]byte(row.text), &want) != nil)
			got, err := readPop([]byte(row.text))
			if row.fails {
				require.Error(t, err)
				return
			}
			require.NoError(t, err)
			require.Equal(t, &want, got)
		})
	}
}
