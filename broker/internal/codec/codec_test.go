package codec

import (
	"io"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/contract"
	"waggle/broker/seal"
)

func TestAMissingKeyIsReportedEachTimeAndLoggedOnce(t *testing.T) {
	core, logged := observer.New(zap.ErrorLevel)
	c := New(Config{Logger: zap.New(core), Alarms: &catalog.Alarms{}})
	q := &catalog.Queue{QueueKey: catalog.QueueKey{Name: "orders"}}

	for range 3 {
		var sealed *contract.SealedError
		require.ErrorAs(t, c.Report(q, &seal.KeyError{ID: "old"}), &sealed)
		require.Equal(t, contract.CodeKeyMissing, sealed.Code)
		require.Equal(t, "old", sealed.Key)
	}
	require.Equal(t, io.EOF, c.Report(q, io.EOF))
	require.Equal(t, 1, logged.Len())
}
