package stamps_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/internal/storage/stamps"
)

func TestOnlyMarkedCommentsBecomePartOfTheStampedForm(t *testing.T) {
	const text = "/* a note */ insert into t (due /*stamp , at stamp*/) values ($1 /*stamp , now() stamp*/)"
	statement := stamps.Parse(text)

	require.Equal(t, text, statement.Text(false))
	require.Equal(t, "/* a note */ insert into t (due  , at ) values ($1  , now() )", statement.Text(true))
}
