package main

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/engine/enginetest"
)

func TestTheExportShowsItsProgressAndResult(t *testing.T) {
	var out strings.Builder
	require.NoError(t, run(t.Context(), enginetest.New(t).Client(), &out))
	require.Regexp(t, `^(progress: "page \d of 3"\n)+completed: \{"file":"sales.pdf"\}\n$`, out.String())
}
