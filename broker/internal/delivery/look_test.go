package delivery

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/broker/internal/delivery/store"
)

func TestALookLeavesToARoundWhatOnlyThatCanDo(t *testing.T) {
	now := time.Now()
	for name, change := range map[string]func(*store.Lock){
		"":                      func(*store.Lock) {},
		"a lease has expired":   func(l *store.Lock) { l.Locked.Now = now.Add(time.Hour) },
		"a replay waits":        func(l *store.Lock) { l.Locked.NewReplays = true },
		"the limit is reached":  func(l *store.Lock) { l.Locked.MaxInFlight = 1 },
		"the group was changed": func(l *store.Lock) { l.Locked.Generation++ },
		"a message was removed": func(l *store.Lock) { l.Positions[0].Start = 1 },
	} {
		g := New(Config{}).Group(GroupRef{ID: -1})
		g.state, g.jobs.MaxOpen = newState(true), MaxOpen
		g.state.add(1, 0, 0, 1, status{leased: true, due: now.Add(time.Minute).UnixMicro()})

		tx := &Tx{group: g, lock: store.Lock{Since: &store.Since{}, Locked: &store.Locked{Now: now}}}
		tx.lock.Positions = []store.Position{{Partition: 1, Exists: true}}
		change(&tx.lock)

		_, isSimple := (&look{tx: tx, state: g.state}).catchUp()
		require.Equal(t, name == "", isSimple, name)
	}
}

func TestALookIsOvertakenOnlyByLaterChangesOfTheSameState(t *testing.T) {
	g := &Group{state: newState(true), head: store.Head{Version: 7}}
	reading := func(since int64, versions ...int64) *Tx {
		tx := &Tx{group: g, lock: store.Lock{Since: &store.Since{Version: since}}}
		for _, version := range versions {
			tx.lock.Changes = append(tx.lock.Changes, store.Logged{Head: store.Head{Version: version}})
		}
		return tx
	}

	require.True(t, reading(5, 5, 6).isOvertaken(g.state))
	require.True(t, reading(0).isOvertaken(g.state))
	require.False(t, reading(6, 6, 7).isOvertaken(g.state))
	require.False(t, reading(5).isOvertaken(g.state), "the log has lost the cached version")
	require.False(t, reading(5, 5, 6).isOvertaken(newState(true)))
}
