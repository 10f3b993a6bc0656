package job

import (
	"strings"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/broker/seal"
	"waggle/internal/domain/jobinfo"
)

func TestADeadLetterIsReportedWithoutHistory(t *testing.T) {
	f := newFixture(t, broker.ConfigureGroupRequest{})
	f.push("failed", "done")
	jobs := f.pop("failed", "done")
	f.reject(jobs["failed"], broker.AckDLQ, "no such customer"+strings.Repeat(".", 4000), 0)
	f.ack(jobs["done"])

	status := f.status("failed", jobinfo.DeadLettered)
	require.True(t, strings.HasPrefix(status.LastError, "no such customer"), status.LastError)
	require.Len(t, status.LastError, 1024)
	f.status("done", jobinfo.Settled)

	f.exec("update waggle.dead_letter set group_name = 'other'")
	require.Empty(t, f.status("failed", jobinfo.Settled).LastError)
}

func TestADeadLetterIsFoundAfterItsMessageIsGone(t *testing.T) {
	f := newFixture(t, broker.ConfigureGroupRequest{})
	id := f.push("failed", "done")
	jobs := f.pop("failed", "done")
	f.reject(jobs["failed"], broker.AckDLQ, "no such customer", 0)
	f.ack(jobs["done"])
	f.push("newest")
	f.exec("delete from waggle.segment where base_offset = 0")

	require.Equal(t, "no such customer", f.status("failed", jobinfo.DeadLettered).LastError)
	f.requireMissing(f.name("done"))
	f.requireMissing(f.in("other").name("failed"))

	name := f.name("failed")
	name.MessageID = id
	status, err := f.Status(t.Context(), name, Wait{})
	require.NoError(t, err)
	require.Equal(t, jobinfo.DeadLettered, status.State)
	name.MessageID = uuid.New()
	f.requireMissing(name)

	f.exec("update waggle.dead_letter set group_name = 'other'")
	f.requireMissing(f.name("failed"))
}

func TestTheErrorOfAnEncryptedDeadLetterNeedsTheKey(t *testing.T) {
	keyless := newFixture(t, broker.ConfigureGroupRequest{})
	keys, err := seal.ParseKeys(strings.Repeat("ab", seal.KeySize))
	require.NoError(t, err)
	ring, err := seal.NewKeyring(keys, uuid.Nil)
	require.NoError(t, err)
	f := openFixture(t, keyless.plane.URL, ring)
	f.options(map[string]any{"encryptionEnabled": true})

	f.push("a")
	f.reject(f.pop("a")["a"], broker.AckDLQ, "secret", 0)

	require.Equal(t, "secret", f.status("a", jobinfo.DeadLettered).LastError)
	require.Contains(t, keyless.status("a", jobinfo.DeadLettered).LastError, "[encrypted]")
}
