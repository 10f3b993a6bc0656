package fault

import (
	"fmt"
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestEveryReasonIsDocumented(t *testing.T) {
	manual, err := os.ReadFile("../docs/reference/http-api.md")
	require.NoError(t, err)
	openAPI, err := os.ReadFile("../api/openapi.json")
	require.NoError(t, err)
	for reason := range reasons {
		retry := "no"
		if Retryable(reason) {
			retry = "yes"
		}
		require.Contains(t, string(manual), fmt.Sprintf("| `%s` | %s |", reason, retry))
		require.Contains(t, string(openAPI), "`"+reason+"`")
	}
}

func TestReasonsOfOtherReleases(t *testing.T) {
	require.True(t, Retryable(""))
	require.False(t, Retryable("WG0031 no key"))
	require.EqualError(t, Cause{Reason: "WG0031 no key"}, "WG0031 no key")
}
