package spool

import (
	"os"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/fault"
	"waggle/internal/testkit"
)

// openStopped returns a spool that is not in maintenance, and whose background replay has stopped.
func (f *fixture) openStopped(payloads ...string) *Spool {
	s := f.open()
	s.stop()
	s.running.Wait()
	f.spool(s, payloads...)
	s.SetMaintenance(false)
	return s
}

func TestAPushIsSpooledOnlyBehindItsOwnQueue(t *testing.T) {
	f := newFixture(t)
	s := f.openStopped("1")
	s.update(func() { s.credit = 10 }) // spares the pushes the wait for replay

	require.Equal(t, broker.Buffered, f.push(s, item("q", "2"))[0].Status)
	require.Equal(t, broker.Queued, f.push(s, item("other", "3"))[0].Status)
	foreign := s.Push(t.Context(), uuid.New(), "", []broker.PushItem{item("q", "4")})
	require.Equal(t, broker.Queued, foreign[0].Status)

	s.Start()
	f.replay(s)
	require.Equal(t, []string{"1", "2"}, f.payloads(s, "q"))
}

func TestAStreamCycleDoesNotOvertakeSpooledMessages(t *testing.T) {
	f := newFixture(t)
	s := f.open()
	f.spool(s, "1")

	_, err := s.Cycle(
		t.Context(),
		broker.Cycle{Tenant: broker.DefaultTenant, Pushes: []broker.PushItem{item("q", "2")}},
	)
	require.Equal(t, errPending, err)
}

func TestTheFilesOfEarlierProcessesAreReplayedFirst(t *testing.T) {
	f := newFixture(t)
	for _, payload := range []string{"1", "2", "3"} {
		earlier := f.open()
		f.spool(earlier, payload)
		earlier.Close()
	}
	s := f.open()
	f.spool(s, "4")
	require.NoError(t, s.Retry(t.Context(), uuid.Nil)) // sorts the files again

	f.replay(s)
	require.Equal(t, []string{"1", "2", "3", "4"}, f.payloads(s, "q"))
}

func TestAnOutdatedCheckpointStoresNothing(t *testing.T) {
	f := newFixture(t)
	s := f.openStopped()
	header := fileHeader{id: uuid.New()}
	message := broker.Accepted{PushItem: item("q", "1"), Tenant: broker.DefaultTenant, ID: uuid.New()}
	b := batch{messages: []broker.Accepted{message}, numbers: []int{0}}

	// Two brokers have read the same empty checkpoint.
	first, second := &pass{spool: s, header: header}, &pass{spool: s, header: header}
	require.NoError(t, first.commit(t.Context(), b))
	require.ErrorIs(t, second.commit(t.Context(), b), errPaused)
	require.Equal(t, []string{"1"}, f.payloads(s, "q"))
}

func TestMaintenancePausesAPassThatHasBegun(t *testing.T) {
	f := newFixture(t)
	s := f.openStopped("1")
	s.SetMaintenance(true)

	require.False(t, s.replayAll(t.Context()))
	require.Empty(t, f.payloads(s, "q"))
}

func TestAPushToADeletedFileIsNotAcknowledged(t *testing.T) {
	f := newFixture(t)
	s := f.open()
	f.spool(s, "1")
	path, _ := f.onlyFile()
	require.NoError(t, os.Remove(path))

	require.Equal(t, broker.Failed, f.push(s, item("q", "2"))[0].Status)
	f.spool(s, "3")
	f.replay(s)
	require.Equal(t, []string{"3"}, f.payloads(s, "q"))
}

func TestAnUnknownOutcomeIsNotSpooled(t *testing.T) {
	t.Parallel()
	require.True(t, isOutage(fault.Cause{Reason: fault.DatabaseUnreachable}))
	require.False(t, isOutage(fault.Cause{Reason: fault.OutcomeUnknown}), "the push may have been stored")
}

func TestAPassStartsAgainWhenAFailoverHasLostItsCheckpoint(t *testing.T) {
	f := newFixture(t)
	s := f.openStopped("1")
	file := s.files[0]
	s.writer.release(file)
	p := &pass{spool: s, file: file, offset: fileHeaderSize, refused: map[target]bool{}}
	require.NoError(t, p.run(t.Context()))

	// The promoted standby has neither the messages nor the checkpoint. Consuming them stands for the former.
	require.Equal(t, []string{"1"}, f.payloads(s, "q"))
	const lose = "delete from waggle.setting where name like '%' || $1::text"
	testkit.RunSQL(t, testkit.ConnectTo(t, f.url), lose, p.header.id.String())

	require.NoError(t, p.run(t.Context()))
	require.Equal(t, []string{"1"}, f.payloads(s, "q"))
}
