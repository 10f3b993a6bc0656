package audittrail

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/domain/audit"
)

func TestEntriesAreBounded(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("x", 2*maxTextBytes)
	settings := audit.Values{"a": slices.Repeat([]string{long}, 100), "paused": true}

	entry, _ := newEntry(audit.Actor{Subject: long, ForwardedFor: long + ", proxy"}, audit.Change{New: settings})
	require.Len(t, entry.Subject, maxTextBytes)
	require.True(t, strings.HasSuffix(entry.ForwardedFor, ", proxy"))
	require.JSONEq(t, `{"paused":true,"(omitted)":1}`, string(entry.New))
}

func TestPositionsRoundTrip(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 2))
	for range 200 {
		entry := client.AuditEntry{Time: time.UnixMicro(random.Int64N(1 << 55)).UTC(), ID: uuid.New()}
		position, err := parsePosition(formatPosition(entry))
		require.NoError(t, err)
		require.Equal(t, entry, client.AuditEntry{Time: *position.Time, ID: position.ID})
	}
}

func FuzzQueryTexts(f *testing.F) {
	f.Add("2031-04-05T06:07:08.9Z_" + uuid.Nil.String())
	f.Add(strings.Repeat("\x00é\xff", 300))
	f.Fuzz(func(t *testing.T, text string) {
		stored := storableText(text)
		require.True(t, utf8.ValidString(stored))
		require.NotContains(t, stored, "\x00")
		require.LessOrEqual(t, len(stored), maxTextBytes)
		require.Equal(t, stored, storableText(stored))

		position, err := parsePosition(text)
		require.Equal(t, err == nil && text != "", position.Time != nil)
	})
}
