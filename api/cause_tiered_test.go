package api

import (
	"errors"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/fault"
	"waggle/internal/storage/objectread"
)

func TestUnreadableMessagesGet503WithoutTheStoresHost(t *testing.T) {
	t.Parallel()
	f := setup(t)
	for _, reason := range []string{fault.ObjectStoreUnavailable, fault.ObjectDamaged} {
		failure := &objectread.Error{Damaged: reason == fault.ObjectDamaged, Err: errors.New("dial store.internal")}
		f.pops(nil, failure)

		response := f.do("GET", "/api/v1/pop/queue/q", "")
		require.Equal(t, http.StatusServiceUnavailable, response.Code)
		require.Contains(t, response.Body.String(), `"code":"`+reason+`","reason":"`+reason+`"`)
		require.Contains(t, response.Body.String(), failure.Code())
		require.NotContains(t, response.Body.String(), "store.internal")
	}
}
