package client_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/client"
)

func TestFetchFromWithBrokersOfAnyRelease(t *testing.T) {
	t.Parallel()
	const record = `"records":[{"offset":5,"ts":80,"payload":1}],"highWatermark":9`
	for name, c := range map[string]struct {
		entry          string
		offset, millis int64
		rewound        bool
	}{
		"verified": {record + `,"nextOffset":8,"lastTs":90`, 8, 90, false},
		"diverged": {`"highWatermark":9,"nextOffset":2,"lastTs":60,"error":"LOG_DIVERGED"`, 2, 60, true},
		"expired": {
			`"highWatermark":9,"logStartOffset":7,"lastTs":70,"error":"OFFSET_OUT_OF_RANGE"`, 7, 0, false,
		},
		"no queue":        {`"lastTs":0,"error":"UNKNOWN_TOPIC_OR_PARTITION"`, 5, 70, false},
		"0.4.0":           {record, 6, 80, false},
		"0.4.0, idle":     {`"highWatermark":5`, 5, 70, false},
		"0.4.0, gap":      {record + `,"nextOffset":8`, 8, 0, false},
		"0.4.0, diverged": {`"highWatermark":3,"logStartOffset":1,"error":"OFFSET_OUT_OF_RANGE"`, 1, 0, true},
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			body, _ := io.ReadAll(r.Body) // a short body fails the comparison
			assert.JSONEq(t, `{"entries":[{"queue":"q","partition":"p","offset":5,"lastTs":70}]}`, string(body))
			_, _ = io.WriteString(w, `{"entries":[{`+c.entry+`}]}`)
		}))
		t.Cleanup(server.Close)
		reader, err := client.New(client.Config{URLs: []string{server.URL}})
		require.NoError(t, err)

		page, err := reader.FetchFrom(t.Context(), "q", "p", client.Position{Offset: 5, LastMillis: 70})
		reader.Close()
		require.NoError(t, err, name)
		require.Equal(t, client.Position{Offset: c.offset, LastMillis: c.millis}, page.Position, name)
		require.Equal(t, c.rewound, page.Rewound, name)
	}
}
